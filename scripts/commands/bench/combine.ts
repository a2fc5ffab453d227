/** Combines several runs of a load: the sum of failures, the highest maximum, else medians. */
import { percentile } from "../../lib/percentile.ts";
import type { Measurement } from "./throughput.ts";

export function combine(runs: readonly Measurement[]): Measurement {
  const [first] = runs;
  if (first === undefined) throw new Error("there is no run to combine");
  const median = (figureOf: (run: Measurement) => number) =>
    percentile(
      runs.map(figureOf).sort((a, b) => a - b),
      0.5,
    );
  return {
    ...first,
    perSecond: median((run) => run.perSecond),
    latencyMs: {
      p50: median(({ latencyMs }) => latencyMs.p50),
      p99: median(({ latencyMs }) => latencyMs.p99),
      max: Math.max(...runs.map(({ latencyMs }) => latencyMs.max)),
    },
    failed: runs.reduce((sum, run) => sum + run.failed, 0),
    cpuMicros: {
      leader: median(({ cpuMicros }) => cpuMicros.leader),
      all: median(({ cpuMicros }) => cpuMicros.all),
    },
  };
}
