import { expect, test } from "vitest";
import type { FaultInjector } from "../../../../scripts/lab/faultInjector.ts";
import type { Target } from "../../../../scripts/lab/faults/action.ts";
import { executeFault } from "../../../../scripts/lab/faults/executeFault.ts";
import { down, healthyObservation, withNode } from "./observations.ts";

/** Node 2 is down already. */
async function kill(targets: readonly Target[]): Promise<readonly number[]> {
  const killed: number[] = [];
  const nodes = { kill: async (number: number) => void killed.push(number) };
  const cluster = { nodes } as FaultInjector;
  const context = { cluster, before: withNode(healthyObservation, 2, down), log: () => undefined };
  await executeFault({ kind: "nodes", act: "kill", targets }, context);
  return killed;
}

test("`kill all` kills the nodes that still run", async () => {
  expect(await kill(["all"])).toEqual([1, 3]);
});

test("`kill` refuses a named node that is down", async () => {
  await expect(kill([1, 2])).rejects.toThrow("node2 is not running");
});
