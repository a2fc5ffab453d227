/** Counts the keys of an interval by adding up the counts of its runs. Only the runs at its two ends are read. */
import type { Interval } from "./bytes.ts";
import type { Keyspace } from "./keyspace.ts";
import { countAt, RunCount } from "./runCount.ts";
import { findRun, lowerBound } from "./sortedRuns.ts";

/** The number of keys in the first part of an interval, and the rest of the interval; null if nothing is left. */
export type KeyCount = { readonly count: number; readonly rest: Interval | null };

/** Takes about 0.1 ms. */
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
  for (let number = first; number <= last; number += 1) {
    const run = runs[number] ?? [];
    if (number === first || number === last) {
      const begin = number === first ? lowerBound(run, from) : 0;
      const end = number === last && to !== null ? lowerBound(run, to) : run.length;
      count += countAt(run.slice(begin, end), revision);
      continue;
    }
    const summary = summaries[number];
    let known = summary instanceof RunCount ? summary.get(revision) : undefined;
    if (known === undefined) {
      // The next step begins at the end of the run before, so that this run lies inside its interval and gets a count.
      const before = runs[number - 1]?.at(-1);
      if (scanned >= keysAtOnce && before !== undefined) {
        return { count: count - countAt([before], revision), rest: { from: before.key, to } };
      }
      scanned += run.length;
      known = countRun(space, number, revision);
    }
    count += known;
  }
  return { count, rest: null };
}

function countRun({ newest }: Keyspace, number: number, revision: number): number {
  const run = newest.runs[number] ?? [];
  const cached = newest.summaries[number];
  const summary = cached instanceof RunCount ? cached : new RunCount(run);
  newest.summaries[number] = summary;
  const known = summary.get(revision);
  if (known !== undefined) return known;
  const count = countAt(run, revision);
  summary.set(revision, count);
  return count;
}
