import { expect, test } from "vitest";
import type { FaultInjector } from "../../../../scripts/lab/faultInjector.ts";
import { executeFault } from "../../../../scripts/lab/faults/executeFault.ts";
import { healthyObservation } from "./observations.ts";

test.each([
  { blockTimeSeconds: 2, head: 7, expected: ["set 2"] },
  { blockTimeSeconds: null, head: null, expected: ["start", "set null"] },
  { blockTimeSeconds: 0.2, head: 7, expected: ["stop", "start"] },
  { blockTimeSeconds: 0.2, head: null, expected: ["start"] },
])(
  "heal restores the block time $blockTimeSeconds on a chain at block $head with $expected",
  async ({ blockTimeSeconds, head, expected }) => {
    const calls: string[] = [];
    const ignore = async () => undefined;
    const cluster = {
      observe: async () => healthyObservation,
      clearFaults: ignore,
      agents: { restore: ignore },
      clones: { endAll: ignore },
      chain: {
        blockTimeSeconds,
        stop: async () => void calls.push("stop"),
        start: async () => void calls.push("start"),
        setBlockTime: async (seconds: number | null) => void calls.push(`set ${seconds}`),
        mine: ignore,
      },
    } as unknown as FaultInjector;
    const before = { ...healthyObservation, head };
    await executeFault({ kind: "heal" }, { cluster, before, log: () => undefined });
    expect(calls).toEqual(expected);
  },
);
