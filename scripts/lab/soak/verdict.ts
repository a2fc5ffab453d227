/** The verdict on a soak run: the drift of each node's series, and whether each write was applied exactly once. */
import { computeDrift, type Drift, dropWarmUp, type Point } from "./drift.ts";
import type { Outcome } from "./load.ts";
import { type Sample, type SeriesName, series, seriesNames } from "./series.ts";

export type Finding = {
  readonly node: string;
  readonly name: SeriesName;
  /** null: too few samples after the warm-up. */
  readonly drift: Drift | null;
  readonly grows: boolean;
};

/** Compares the counter with the writes that were acknowledged. */
export type WriteAudit = Outcome & {
  readonly before: number;
  readonly after: number;
  readonly verdict: "each counted once" | "acknowledged writes are lost" | "writes counted twice";
};

/**
 * The warm-up, in which caches and tables fill for the first time, lasts this share of a run, but at most half an hour.
 */
const warmUpShare = 0.25;
const warmUpSecondsMax = 1_800;

export function computeWarmUpSeconds(runSeconds: number): number {
  return Math.min(runSeconds * warmUpShare, warmUpSecondsMax);
}

export function analyzeSamples(
  samples: readonly Sample[],
  warmUpSeconds: number,
): readonly Finding[] {
  const nodes = [...Map.groupBy(samples, ({ node }) => node)];
  return seriesNames.flatMap((name) =>
    nodes.map(([node, nodeSamples]) => analyzeSeries(node, name, nodeSamples, warmUpSeconds)),
  );
}

function analyzeSeries(
  node: string,
  name: SeriesName,
  samples: readonly Sample[],
  warmUpSeconds: number,
): Finding {
  const points = samples.flatMap(({ seconds, pid, [name]: value }): Point[] =>
    pid === null || value === null ? [] : [{ seconds, value, boot: pid }],
  );
  const drift = computeDrift(dropWarmUp(points, warmUpSeconds));
  return { node, name, drift, grows: drift !== null && drift.growth > series[name].growthMax };
}

/** An unacknowledged write may or may not have been applied. */
export function auditWrites(outcome: Outcome, before: number, after: number): WriteAudit {
  const counterIncrease = after - before;
  const { acknowledged, open } = outcome;
  const verdict =
    counterIncrease < acknowledged
      ? "acknowledged writes are lost"
      : counterIncrease > acknowledged + open
        ? "writes counted twice"
        : "each counted once";
  return { ...outcome, before, after, verdict };
}

export function hasPassed(findings: readonly Finding[], { verdict }: WriteAudit): boolean {
  return verdict === "each counted once" && !findings.some(({ grows }) => grows);
}
