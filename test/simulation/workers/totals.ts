/** The totals of many runs. */
import type { Tally } from "../world/world.ts";
import type { Run } from "./seedRange.ts";

export type Totals = Tally & {
  readonly runs: number;
  readonly failed: readonly number[];
  readonly seconds: number;
  readonly simulatedHours: number;
  readonly terms: number;
  readonly operations: number;
  /** The liveness checks, how many of them needed an operator, and the longest wait for a write in suspicion times. */
  readonly liveness: {
    readonly checks: number;
    readonly remedied: number;
    readonly silence: number;
  };
};

const msPerHour = 3_600_000;

export function sumRuns(runs: readonly Run[], seconds: number): Totals {
  const sum = (of: (run: Run) => number) => runs.reduce((total, run) => total + of(run), 0);
  const failed = runs.filter(({ violation }) => violation !== null).map(({ seed }) => seed);
  const checks = runs.flatMap(({ liveness }) => liveness ?? []);
  return {
    liveness: {
      checks: checks.length,
      remedied: checks.filter(({ remedies }) => remedies.length > 0).length,
      silence: checks.reduce((longest, { silence }) => Math.max(longest, silence), 0),
    },
    runs: runs.length,
    failed: failed.sort((a, b) => a - b),
    seconds,
    simulatedHours: sum(({ simulatedMs }) => simulatedMs) / msPerHour,
    terms: sum(({ terms }) => terms),
    operations: sum(({ operations }) => operations),
    coldStarts: sum(({ tally }) => tally.coldStarts),
    withoutSuspended: sum(({ tally }) => tally.withoutSuspended),
    admitted: sum(({ tally }) => tally.admitted),
    removed: sum(({ tally }) => tally.removed),
    anchored: sum(({ tally }) => tally.anchored),
    recoveries: sum(({ tally }) => tally.recoveries),
  };
}

export function describeTotals(totals: Totals): string {
  const { runs, failed, seconds, simulatedHours, terms, operations } = totals;
  const { coldStarts, withoutSuspended, admitted, removed, anchored, liveness } = totals;
  const which = failed.length === 0 ? "" : ` (${failed.join(", ")})`;
  return (
    `${runs} seeds, ${failed.length} failed${which}: ` +
    `${(runs / seconds).toFixed(1)} seeds/s, ` +
    `${(simulatedHours / seconds).toFixed(2)} simulated hours/s; ${terms} terms, ` +
    `${coldStarts} cold starts (${withoutSuspended} without a suspended member), ${admitted} admitted, ${removed} removed, ` +
    (totals.recoveries === 0 ? "" : `${totals.recoveries} recoveries, `) +
    `${anchored} anchors, ${operations} client calls; ` +
    `${liveness.checks} majorities served, ${liveness.remedied} of them after a remedy, ` +
    `each within ${Math.ceil(liveness.silence)} suspicion times`
  );
}
