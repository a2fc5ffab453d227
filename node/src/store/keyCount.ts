/**
 * Counts the keys of an interval by adding up the cached counts of the sorted runs (sortedRuns.ts) that it spans. Only
 * the first and the last run are scanned.
 */
import type { Interval } from "./bytes.ts";
import type { Keyspace } from "./keyspace.ts";
import { countAt, RunCount } from "./runCount.ts";
import { findRun, lowerBound } from "./sortedRuns.ts";

/** The number of keys in the first part of an interval, and the rest of the interval; null if nothing is left. */
export type KeyCount = { readonly count: number; readonly rest: Interval | null };

/** Keys scanned per step, which takes about 0.1 ms. */
const keysAtOnce = 2_000;

/**
 * Counts the keys that held a value at `revision`, which must not be compacted. Stops early if many runs have no count
 * yet. The keyspace may change before the rest is counted.
 */
export function countSomeKeys(space: Keyspace, { from, to }: Interval, revision: number): KeyCount {
  const { runs, bounds, summaries } = space.newest;
  const [first, last] = [
    findRun(bounds, from),
    to === null ? runs.length - 1 : findRun(bounds, to),
  ];
  let [count, scanned] = [0, 0];
  for (let runIndex = first; runIndex <= last; runIndex += 1) {
    const run = runs[runIndex] ?? [];
    if (runIndex === first || runIndex === last) {
      const begin = runIndex === first ? lowerBound(run, from) : 0;
      const end = runIndex === last && to !== null ? lowerBound(run, to) : run.length;
      count += countAt(run.slice(begin, end), revision);
      continue;
    }
    const summary = summaries[runIndex];
    let cachedCount = summary instanceof RunCount ? summary.get(revision) : undefined;
    if (cachedCount === undefined) {
      // The next step begins at the last key of the previous run, so that this run lies inside that step's interval and
      // its count is cached.
      const previousRunEnd = runs[runIndex - 1]?.at(-1);
      if (scanned >= keysAtOnce && previousRunEnd !== undefined) {
        return {
          count: count - countAt([previousRunEnd], revision),
          rest: { from: previousRunEnd.key, to },
        };
      }
      scanned += run.length;
      cachedCount = countRun(space, runIndex, revision);
    }
    count += cachedCount;
  }
  return { count, rest: null };
}

function countRun({ newest }: Keyspace, runIndex: number, revision: number): number {
  const run = newest.runs[runIndex] ?? [];
  const cached = newest.summaries[runIndex];
  const summary = cached instanceof RunCount ? cached : new RunCount(run);
  newest.summaries[runIndex] = summary;
  const cachedCount = summary.get(revision);
  if (cachedCount !== undefined) return cachedCount;
  const count = countAt(run, revision);
  summary.set(revision, count);
  return count;
}
