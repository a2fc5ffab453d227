/**
 * Estimates the drift of a series as the median slope between all pairs of its samples (the Theil-Sen estimator).
 * Outliers such as a slow response or a garbage collection hardly affect it.
 *
 * Samples are paired only within one boot of one node, because a restart frees memory and would hide growth.
 */

export type Point = { readonly seconds: number; readonly value: number; readonly boot: number };

export type Drift = {
  readonly points: number;
  /** Medians of the first and of the last tenth of the points. */
  readonly from: number;
  readonly to: number;
  readonly perHour: number;
  /** The slope multiplied by the length of the longest boot. */
  readonly growth: number;
};

export const pointsMin = 8;
/** The number of pairs grows with the square of this. */
const pointsPerBootMax = 400;
const secondsPerHour = 3_600;

/** null: there are too few points. */
export function computeDrift(points: readonly Point[]): Drift | null {
  if (points.length < pointsMin) return null;
  const boots = [...Map.groupBy(points, ({ boot }) => boot).values()].map(downsample);
  const slopes = boots.flatMap(slopesWithin);
  if (slopes.length === 0) return null;
  const perSecond = median(slopes);
  const seconds = Math.max(...boots.map(durationSeconds));
  const tenth = Math.ceil(points.length / 10);
  const values = points.map(({ value }) => value);
  return {
    points: points.length,
    from: median(values.slice(0, tenth)),
    to: median(values.slice(-tenth)),
    perHour: perSecond * secondsPerHour,
    growth: perSecond * seconds,
  };
}

/** Drops each boot's warm-up period, in which some caches and tables fill for the first time. */
export function dropWarmUp(points: readonly Point[], warmUpSeconds: number): readonly Point[] {
  const startSeconds = new Map<number, number>();
  for (const { boot, seconds } of points) {
    startSeconds.set(boot, Math.min(seconds, startSeconds.get(boot) ?? Number.POSITIVE_INFINITY));
  }
  return points.filter(
    ({ boot, seconds }) => seconds - (startSeconds.get(boot) ?? 0) >= warmUpSeconds,
  );
}

function downsample(points: readonly Point[]): readonly Point[] {
  const step = Math.ceil(points.length / pointsPerBootMax);
  return points.filter((_, position) => position % step === 0);
}

function slopesWithin(points: readonly Point[]): number[] {
  return points.flatMap((first, position) =>
    points
      .slice(position + 1)
      .filter(({ seconds }) => seconds > first.seconds)
      .map(({ seconds, value }) => (value - first.value) / (seconds - first.seconds)),
  );
}

function durationSeconds(points: readonly Point[]): number {
  return (points.at(-1)?.seconds ?? 0) - (points[0]?.seconds ?? 0);
}

export function median(values: readonly number[]): number {
  const ascending = [...values].sort((a, b) => a - b);
  const middle = ascending.length / 2;
  const upper = ascending[Math.floor(middle)] ?? Number.NaN;
  return Number.isInteger(middle) ? ((ascending[middle - 1] ?? Number.NaN) + upper) / 2 : upper;
}
