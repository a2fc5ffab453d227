import { expect, test } from "vitest";
import type { FaultInjector } from "../../../../scripts/lab/faultInjector.ts";
import type { Target } from "../../../../scripts/lab/faults/action.ts";
import { executeFault } from "../../../../scripts/lab/faults/executeFault.ts";
import type { EnvironmentFaultRequest } from "../../../../scripts/local/control/messages.ts";
import { healthyObservation } from "./observations.ts";

async function cut(targets: readonly Target[], from?: readonly Target[], oneWay = false) {
  const applied: EnvironmentFaultRequest[] = [];
  const cluster = {
    applyFault(request: EnvironmentFaultRequest) {
      applied.push(request);
      return Promise.resolve();
    },
  } as Partial<FaultInjector> as FaultInjector;
  const act = { kind: "partition", oneWay, from } as const;
  const context = { cluster, before: healthyObservation, log: () => undefined };
  const expected = await executeFault({ kind: "lever", act, targets }, context);
  return { pulled: applied, expected };
}

test("a partition leaves nodes on both sides", async () => {
  expect((await cut([1])).pulled).toMatchObject([{ kind: "partition", numbers: [1] }]);
  expect((await cut([1], [3])).pulled).toMatchObject([{ numbers: [1], from: [3] }]);
});

test("the majority is expected to serve if a one-way partition keeps the leader from receiving", async () => {
  const { expected } = await cut([2, 3], [1], true);
  expect(expected).toMatchObject({ sides: [[2, 3]], unchecked: [] });
});

test.each([
  { targets: ["all"] as const, from: undefined },
  { targets: [1, 2, 3], from: undefined },
  { targets: [1], from: [1] },
])("a partition of $targets from $from cuts no link, and is refused", async (row) => {
  await expect(cut(row.targets, row.from)).rejects.toThrow(/nothing to cut/);
});
