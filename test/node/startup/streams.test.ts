import { expect, test } from "vitest";
import type { ContractView } from "../../../node/src/consensus/state/contractView.ts";
import { bootKey } from "../../../node/src/consensus/state/ids.ts";
import { noMembership } from "../../../node/src/consensus/state/membership.ts";
import { createRoster } from "../../../node/src/consensus/state/roster.ts";
import { findBootForStreams } from "../../../node/src/startup/streams.ts";
import { alice, bob, digest } from "../transport/support.ts";

const [registered, newer] = [bootKey("01".repeat(32)), bootKey("02".repeat(32))];
const view: ContractView = {
  mandate: 1 as ContractView["mandate"],
  leader: alice,
  roster: createRoster([{ slot: 0, id: alice, bootKey: registered }], digest),
  genesisSize: 1,
  coldMandate: 0 as ContractView["mandate"],
  beginnings: [],
  revoked: [],
  departing: [],
  pending: [{ slot: 1, id: bob, bootKey: newer }],
  confirmed: true,
  anchor: null,
};
const replica = { view, membership: noMembership, refusedBoots: new Set<typeof newer>() };
const withValidBoot = (id: typeof alice) => ({ ...noMembership, valid: new Map([[id, newer]]) });

test("streams are routed to the member's boot that the log records, or else to the boot in the contract", () => {
  expect(findBootForStreams(replica, alice)).toBe(registered);
  expect(findBootForStreams({ ...replica, membership: withValidBoot(alice) }, alice)).toBe(newer);
});

test("no streams are routed to nodes that are pending, removed, revoked or rejected by attestation", () => {
  expect([
    findBootForStreams(replica, bob),
    findBootForStreams({ ...replica, membership: withValidBoot(bob) }, bob),
    findBootForStreams({ ...replica, view: { ...view, revoked: [alice] } }, alice),
    findBootForStreams({ ...replica, refusedBoots: new Set([registered]) }, alice),
  ]).toEqual([null, null, null, null]);
});
