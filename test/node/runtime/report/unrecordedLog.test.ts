import { expect, test } from "vitest";
import { withChainView } from "../../../../node/src/consensus/leadership/borrowedView.ts";
import type { Election } from "../../../../node/src/consensus/message.ts";
import { mandate } from "../../../../node/src/consensus/state/ids.ts";
import { createUnrecordedLog } from "../../../../node/src/runtime/report/unrecordedLog.ts";
import {
  addressForSlot,
  createTestReplica,
  rosterForSlots,
} from "../../../support/signedCheckpoints.ts";

const slots = [0, 1, 2];

function createElection(number: number, leader: number, successor: number): Election {
  return {
    mandate: mandate(number),
    leader: addressForSlot(leader),
    successor: addressForSlot(successor),
    deadline: 60,
    signatures: [1, 2].map((slot) => ({ member: addressForSlot(slot), signature: "0x" })),
  };
}

/** A member that has read mandate 1 under node0, and has accepted these elections. */
function startWith(...accepted: readonly Election[]) {
  let replica = createTestReplica({
    entries: [],
    certificate: null,
    roster: rosterForSlots(slots),
  });
  let wallMs = 1_000;
  const lines: string[] = [];
  const log = createUnrecordedLog(
    {
      elections: { write: ({ event, message }) => void lines.push(`${event}: ${message}`) },
      names: { forWallet: (id) => `node${slots.find((slot) => addressForSlot(slot) === id)}` },
      explainRecordingDelay: () => "no block",
    },
    () => replica,
    () => wallMs,
  );
  function accept(...elections: readonly Election[]): void {
    replica = { ...replica, elections: { ...replica.elections, accepted: elections } };
    log.sweep();
  }
  function read(number: number, leader: number): void {
    const view = replica.view ?? expect.unreachable();
    const chainView = { ...view, mandate: mandate(number), leader: addressForSlot(leader) };
    replica = withChainView(replica, chainView);
    wallMs += 1_000;
    log.sweep();
  }
  read(1, 0);
  accept(...accepted);
  return { lines, accept, read, sinceMs: log.sinceMs };
}

test("an unrecorded election is logged once, and again when the contract has recorded it", () => {
  const { lines, read } = startWith(createElection(1, 0, 1));
  read(1, 0);
  read(2, 1);
  read(2, 1);
  expect(lines).toEqual([
    "unrecorded: node1 was elected by node1 and node2, but is not recorded on the chain yet: no block",
    "recorded: the contract has recorded the election of node1",
  ]);
});

test("the time without a record runs from the first election until the last one is recorded", () => {
  const { lines, read, sinceMs } = startWith(createElection(1, 0, 1), createElection(2, 1, 2));
  read(2, 1);
  expect(sinceMs()).toBe(2_000);
  read(3, 2);
  expect(sinceMs()).toBeNull();
  expect(lines.slice(2).map((line) => line.split(":")[0])).toEqual(["recorded", "recorded"]);
});

test("an election is logged as overruled if the contract names another leader", () => {
  const { lines, read } = startWith(createElection(1, 0, 1));
  read(2, 2);
  expect(lines.slice(1)).toEqual([
    "overruled: the contract overrules the election of node1: it names node2 in mandate 2",
  ]);
});

test("a renewed certificate is not logged, and a preferred one is not blamed on the contract", () => {
  const { lines, accept } = startWith(createElection(1, 0, 2));
  accept({ ...createElection(1, 0, 2), deadline: 120 });
  accept(createElection(1, 0, 1));
  expect(lines.slice(1)).toEqual([expect.stringMatching(/^unrecorded: node1 was elected/)]);
});
