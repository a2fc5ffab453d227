import { expect, test } from "vitest";
import type { FaultInjector } from "../../../../scripts/lab/faultInjector.ts";
import type { Partition, Target } from "../../../../scripts/lab/faults/action.ts";
import { executeFault } from "../../../../scripts/lab/faults/executeFault.ts";
import { findUnmetExpectation } from "../../../../scripts/lab/faults/reaction.ts";
import type { EnvironmentFaultRequest } from "../../../../scripts/local/control/messages.ts";
import {
  down,
  followerStatus,
  healthyObservation,
  leaderStatus,
  withNode,
} from "./observations.ts";

async function cut(
  targets: readonly Target[],
  options: Partial<Partition> = {},
  before = healthyObservation,
) {
  const applied: EnvironmentFaultRequest[] = [];
  const cluster = {
    applyFault(request: EnvironmentFaultRequest) {
      applied.push(request);
      return Promise.resolve();
    },
  } as Partial<FaultInjector> as FaultInjector;
  const act = { kind: "partition", oneWay: false, ...options } as const;
  const context = { cluster, before, log: () => undefined };
  const expected = await executeFault({ kind: "lever", act, targets }, context);
  return { pulled: applied, expected };
}

test("a partition leaves nodes on both sides", async () => {
  expect((await cut([1])).pulled).toMatchObject([{ kind: "partition", numbers: [1] }]);
  expect((await cut([1], { from: [3] })).pulled).toMatchObject([{ numbers: [1], from: [3] }]);
});

test("the majority is expected to serve if a one-way partition keeps the leader from receiving", async () => {
  const { expected } = await cut([2, 3], { from: [1], oneWay: true });
  expect(expected).toMatchObject({ sides: [[2, 3]], unchecked: [] });
});

const unconfirmed = withNode(healthyObservation, 1, { trouble: "it has no quorum" });
const twoLeaders = withNode(withNode(unconfirmed, 2, { status: leaderStatus(2, 2) }), 3, {
  status: followerStatus(2, 2),
});

test.each([
  { targets: [1], options: {} },
  { targets: [1], options: { oneWay: true } },
  { targets: [1], options: { stay: true } },
  { targets: [2, 3], options: {} },
  { targets: [2, 3], options: { oneWay: true } },
])("a partition of $targets with $options settles once the old leader gives way", async (row) => {
  const { expected } = await cut(row.targets, row.options);
  expect(findUnmetExpectation(unconfirmed, expected)).toContain("node2 has no reachable leader");
  expect(findUnmetExpectation(twoLeaders, expected)).toBe("node1 still leads");
  const replaced = withNode(twoLeaders, 1, { status: followerStatus(2, 2) });
  expect(findUnmetExpectation(replaced, expected)).toBeNull();
});

test("a partition that stays beside an earlier one settles once its smaller side has no quorum", async () => {
  const marks = [{ text: "cut off", hampers: true }];
  const before = withNode(healthyObservation, 3, { marks, trouble: "it has no leader" });
  const { expected } = await cut([1], { stay: true }, before);
  expect(expected.note).toContain("no quorum may be left");
  expect(findUnmetExpectation(before, expected)).toContain("node1 has not noticed yet");
  const noticed = withNode(before, 1, { trouble: "it has no quorum" });
  expect(findUnmetExpectation(withNode(noticed, 2, { trouble: "no leader" }), expected)).toBeNull();
});

test("a leader is not expected to give way if it may have no successor, or may not learn of one", async () => {
  const marks = [{ text: "RPC is unreachable", hampers: true }];
  for (const before of [
    withNode(healthyObservation, 3, down),
    { ...healthyObservation, head: null },
    withNode(healthyObservation, 1, { marks }),
  ]) {
    expect((await cut([1], {}, before)).expected.endedTerm).toBeUndefined();
  }
  expect((await cut([2])).expected.endedTerm).toBeUndefined();
});

test.each([
  { targets: ["all"] as const, from: undefined },
  { targets: [1, 2, 3], from: undefined },
  { targets: [1], from: [1] },
])("a partition of $targets from $from cuts no link, and is refused", async (row) => {
  await expect(cut(row.targets, { from: row.from })).rejects.toThrow(/nothing to cut/);
});
