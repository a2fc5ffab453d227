import { expect, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { createLogDecoder, eventsByTopic } from "../../../../node/src/services/events/abi.ts";
import { membershipEvents } from "../../../../node/src/services/events/membership.ts";

test("the followed events are the contract's current events, except those for wallets, grants and recoveries, plus six that only version 1 had", () => {
  const followed = eventsByTopic(membershipEvents);
  // A report stores the list, so members of two releases must not differ in it.
  const leftOut = [
    "BatchMetadataUpdate",
    "Locked",
    "MetadataUpdate",
    "Unlocked",
    "PrivateGrantRecorded",
    "RecoveryDeclared",
  ];
  const current = eventsByTopic(
    membershipAbi.filter((item) => item.type === "event" && !leftOut.includes(item.name)),
  );
  expect(followed).toMatchObject(current);
  const others = Object.keys(followed).filter((topic) => !(topic in current));
  const names = others.map((topic) => followed[topic]?.match(/^event (\w+)/)?.[1]);
  expect(names.toSorted()).toEqual([
    "BaseDomainAdded",
    "BaseDomainRemoved",
    "GateInstancesSet",
    "InstanceAssigned",
    "MintingSet",
    "Withdrawn",
  ]);
});

test("an event that does not match its ABI is decoded as a mismatch", () => {
  const events = eventsByTopic(["event Paid(uint256 amount)"]);
  const read = createLogDecoder(events);
  expect(read({ topics: Object.keys(events), data: "0x" })).toEqual({
    name: "Paid",
    args: null,
    mismatch: "its data does not have the declared types",
  });
});
