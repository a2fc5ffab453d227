/** Shortens a wait for one of the node's fixed periods. guides/clock/clock.ts says which clocks and timers move. */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { afterAll, vi } from "vitest";
import type { Cluster } from "../../scripts/local/clusterType.ts";
import { prepareClock } from "../cluster/guides/clock/clock.ts";
import { rpc } from "./anvil.ts";
import { sharedFolder } from "./folders.ts";

type Pace = {
  /** After this much, time passes as usual. So a period that is far too long still fails the test. */
  readonly skippedMsMax: number;
  /** Members take a step of a second or more for an outage, which does not count towards leases. */
  readonly stepMs: number;
};

const stepEveryMs = 100;

/** Call it at the top of a file, above `useCluster`. All nodes, sidecars and commands of the file then share this clock. */
export function useFastClock() {
  const folder = sharedFolder();
  const file = join(folder, "clock/skippedMs");
  vi.stubEnv("NODE_OPTIONS", prepareClock(folder).join(" "));
  afterAll(() => void vi.unstubAllEnvs());
  let skippedMs = 0;

  async function skip({ rpcUrl }: Cluster, ms: number): Promise<void> {
    const seconds = Math.floor((skippedMs + ms) / 1_000) - Math.floor(skippedMs / 1_000);
    skippedMs += ms;
    writeFileSync(`${file}.new`, `${skippedMs}`);
    renameSync(`${file}.new`, file);
    if (seconds > 0) await rpc(rpcUrl, "evm_increaseTime", [seconds]);
  }

  /** Skips a step ten times a second, until `wait` ends. */
  async function hurry<Result>(cluster: Cluster, pace: Pace, wait: () => Promise<Result>) {
    let endMs = skippedMs + pace.skippedMsMax;
    async function skipSteps(): Promise<void> {
      while (skippedMs < endMs) await Promise.all([skip(cluster, pace.stepMs), delay(stepEveryMs)]);
    }
    const waiting = wait().finally(() => {
      endMs = 0;
    });
    return (await Promise.all([waiting, skipSteps()]))[0];
  }

  return { skip, hurry };
}
