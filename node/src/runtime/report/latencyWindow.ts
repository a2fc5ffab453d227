/**
 * Percentiles of the durations of the last minute.
 *
 * Prometheus's histograms count from the start of the process, so a single reading of them cannot show whether a
 * problem still exists. This window is made of slices, and drops the oldest slice as time passes. A slice counts
 * durations in buckets that each span 9 %, so its size does not depend on the number of durations.
 */

export type Latency = {
  readonly count: number;
  readonly medianMs: number;
  /** Never the single longest of several durations, so that one outlier among a few does not decide it. */
  readonly p99Ms: number;
};

export type LatencyWindow = {
  add(ms: number): void;
  /** Call this regularly. It drops the durations that have become too old. */
  advance(nowMs: number): void;
  /** @returns null if the window has no durations */
  summarize(): Latency | null;
};

type Bucket = { count: number; longestMs: number };
type Slice = { readonly startedMs: number; readonly buckets: Map<number, Bucket> };

export const latencyWindowMs = 60_000;
const sliceMs = 5_000;
const bucketsPerDoubling = 8;

export function createLatencyWindow(startedMs: number): LatencyWindow {
  let newest: Slice = { startedMs, buckets: new Map() };
  let slices = [newest];
  return {
    add(ms) {
      const index = Math.floor(Math.log2(Math.max(ms, 0.01)) * bucketsPerDoubling);
      addToBucket(newest.buckets, index, 1, ms);
    },
    advance(nowMs) {
      if (nowMs - newest.startedMs < sliceMs) return;
      newest = { startedMs: nowMs, buckets: new Map() };
      slices = [...slices.filter((slice) => nowMs - slice.startedMs < latencyWindowMs), newest];
    },
    summarize: () => summarize(slices),
  };
}

function addToBucket(buckets: Map<number, Bucket>, index: number, count: number, ms: number): void {
  const bucket = buckets.get(index);
  if (bucket === undefined) {
    buckets.set(index, { count, longestMs: ms });
    return;
  }
  bucket.count += count;
  bucket.longestMs = Math.max(bucket.longestMs, ms);
}

function summarize(slices: readonly Slice[]): Latency | null {
  const merged = new Map<number, Bucket>();
  for (const [index, { count, longestMs }] of slices.flatMap(({ buckets }) => [...buckets])) {
    addToBucket(merged, index, count, longestMs);
  }
  const sorted = [...merged.values()].sort((a, b) => a.longestMs - b.longestMs);
  const count = sorted.reduce((sum, bucket) => sum + bucket.count, 0);
  if (count === 0) return null;

  function percentile(share: number): number {
    let shorter = Math.floor(share * (count - 1));
    const bucket = sorted.find((candidate) => {
      shorter -= candidate.count;
      return shorter < 0;
    });
    return Math.round((bucket?.longestMs ?? 0) * 100) / 100;
  }

  return { count, medianMs: percentile(0.5), p99Ms: percentile(0.99) };
}
