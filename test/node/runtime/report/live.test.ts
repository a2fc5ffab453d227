import { expect, test } from "vitest";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import type {
  FailingEffects,
  ServiceFailure,
} from "../../../../node/src/runtime/hosting/failures.ts";
import type { Member } from "../../../../node/src/runtime/memberTypes.ts";
import { newNodeState } from "../../../../node/src/runtime/nodeState.ts";
import type { ChainView } from "../../../../node/src/runtime/ports.ts";
import { createLiveReporter } from "../../../../node/src/runtime/report/live.ts";
import { currentMoment, emptyStore } from "../../../../node/src/store/store.ts";
import {
  createEntries,
  createTestReplica,
  rosterForSlots,
} from "../../../support/signedCheckpoints.ts";

const roster = rosterForSlots([0, 1, 2]);
/** Entry 3 is not a command. The entries are a millisecond apart, and the first is at 1,700,000,000,001. */
const entries = createEntries(10, { 3: { kind: "mark" } });
const wallMs = 1_700_000_002_000;
const usage = {
  memory: { totalBytes: 30, liveBytes: 20, quotaBytes: 100 },
  disk: { totalBytes: 9, liveBytes: 5, quotaBytes: Number.POSITIVE_INFINITY },
};

const failingEffects: readonly FailingEffects[] = [
  { service: "payer", effect: "pay", reason: "funds", count: 2, ageMs: 9 },
];

/** A node whose chain has an anchor for this index, or none. */
function createReporter(anchorIndex: number | null) {
  let replica: Replica;
  let nowMs = 10_000;
  const anchor = anchorIndex === null ? null : { index: anchorIndex };
  const member: Partial<Member> = {
    runner: { replica: () => replica } as Member["runner"],
    writesOnOneMachine: () => false,
    unrecordedSinceMs: () => 0,
    isCaughtUp: () => replica.status === "normal",
    replicated: {
      appliedIndex: () => replica.commitIndex,
      usage: () => usage,
      read: (read) => read(emptyStore(), currentMoment(emptyStore()), () => null),
    } as Member["replicated"],
    chainView: () => ({ view: makeChainView(replica, anchor), readAtMs: 0 }),
    duties: {
      listFailing: () => failingEffects,
      listMismatches: () => [] as readonly ServiceFailure[],
    } as Member["duties"],
    files: { integrity: () => ({ missingValues: 0 }) } as Member["files"],
    removal: () => null,
    recovery: () => null,
    isAbandoned: () => false,
    describeEndedGrace: () => null,
    disk: () => ({ ok: true }),
    peers: () => null,
  };
  const self = { bootKey: makeReplica(0).setup.self.bootKey, endpoint: null, version: "0" };
  const nodeState = {
    ...newNodeState({ ...self, startedMs: 0, attestationRoot: "other" as const }),
    member: member as Member,
  };
  const live = createLiveReporter({
    nodeState,
    nowMs: () => nowMs,
    wallMs: () => wallMs,
    loopDelayMs: () => 7,
  });
  return (commitIndex: number, laterMs: number, before = 0) => {
    replica = makeReplica(commitIndex, before);
    nowMs += laterMs;
    return live();
  };
}

const makeReplica = (commitIndex: number, before = 0): Replica => ({
  ...createTestReplica({ entries, certificate: null, roster, commitIndex, before }),
  status: "normal",
});

const makeChainView = ({ view }: Replica, anchor: object | null): ChainView =>
  ({
    view: { ...view, anchor },
    members: [],
    pending: [],
    owner: "0xab",
    workloads: [{ user: "app/hash", role: "shop" }],
    block: { number: 1n },
  }) as unknown as ChainView;

test("the write rate counts the commands committed since the last report", () => {
  const getReport = createReporter(null);
  expect(getReport(1, 0).writesPerSecond).toBeNull();
  expect(getReport(5, 1_000).writesPerSecond).toBe(3);
  // Too soon for a new count.
  expect(getReport(9, 100).writesPerSecond).toBe(3);
  expect(getReport(9, 1_900).writesPerSecond).toBe(2);
  // No report was requested for a long time.
  expect(getReport(10, 60_000).writesPerSecond).toBeNull();
});

test("the status reports the number of entries after the anchor, and the age of the first of them", () => {
  expect(createReporter(null)(8, 0).unanchored).toEqual({ entries: 8, ageMs: 1_999 });
  expect(createReporter(5)(8, 0).unanchored).toEqual({ entries: 3, ageMs: 1_994 });
  expect(createReporter(8)(8, 0).unanchored).toEqual({ entries: 0, ageMs: 0 });
  expect(createReporter(2)(8, 0, 4).unanchored).toEqual({ entries: 6, ageMs: null });
});

test("the store's size is the size that counts towards each quota", () => {
  expect(createReporter(null)(1, 0).storage).toMatchObject({
    memory: { usedBytes: 20, quotaBytes: 100 },
    disk: { usedBytes: 5, quotaBytes: null },
  });
});

test("the report lists the roles that the contract grants to its owner and to workloads", () => {
  expect(createReporter(null)(1, 0).contract?.grants).toEqual([
    { user: "0xab", role: "root" },
    { user: "app/hash", role: "shop" },
  ]);
});

test("the leader's report lists the failing effects", () => {
  expect(createReporter(null)(1, 0).failingEffects).toEqual(failingEffects);
});

test("a node that has just started reports null for everything that it does not know yet", () => {
  const self = { bootKey: makeReplica(0).setup.self.bootKey, endpoint: null, version: "0" };
  const nodeState = newNodeState({ ...self, startedMs: 0, attestationRoot: "other" as const });
  const live = createLiveReporter({
    nodeState,
    nowMs: () => 0,
    wallMs: () => 0,
    loopDelayMs: () => null,
  });
  expect(live()).toMatchObject({ members: null, contract: null, unanchored: null, mandates: [] });
  expect(live().health).toMatchObject({ ok: false });
});
