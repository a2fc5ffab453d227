/**
 * Items sorted by key and changed in place. They are kept in runs of a few hundred items, and the runs are sorted as
 * well.
 *
 * An insertion moves at most the items of one run and, when a run is split, the list of runs. With a million keys that
 * is a few thousand pointers, which costs less than balancing a tree.
 */
import { type Bytes, type Interval, noBytes } from "./bytes.ts";

type Keyed = { readonly key: Bytes };

/** A value that a reader has computed from one run, and that is cached with the run. */
export type Summary<Item> = {
  /**
   * Called when `item` joins the run, or replaces `replaced`.
   * @returns false if the summary is no longer valid
   */
  update(item: Item, replaced: Item | null): boolean;
};

export type SortedRuns<Item extends Keyed> = {
  /** No run is empty, unless it is the only run. */
  readonly runs: Item[][];
  /**
   * For each run, a lower bound: at most the run's first key, and above all keys of earlier runs. Searching these
   * bounds causes fewer CPU cache misses than reading the runs.
   */
  readonly bounds: Bytes[];
  /** One summary per run. It is null until a reader sets it, and is reset when the run is split or loses an item. */
  readonly summaries: (Summary<Item> | null)[];
  size: number;
};

const itemsMax = 512;

export function emptyRuns<Item extends Keyed>(): SortedRuns<Item> {
  return { runs: [[]], bounds: [noBytes], summaries: [null], size: 0 };
}

export function find<Item extends Keyed>(
  { runs, bounds }: SortedRuns<Item>,
  key: Bytes,
): Item | null {
  const run = runs[findRun(bounds, key)] ?? [];
  const item = run[lowerBound(run, key)];
  return item?.key === key ? item : null;
}

/** @returns the item with the same key that was replaced; null if there was none */
export function insert<Item extends Keyed>(sorted: SortedRuns<Item>, item: Item): Item | null {
  const { runs, bounds, summaries } = sorted;
  const last = runs.at(-1)?.at(-1);
  // A snapshot's keys arrive in order, so most go to the end.
  const isAfterLast = last !== undefined && last.key < item.key;
  const runIndex = isAfterLast ? runs.length - 1 : findRun(bounds, item.key);
  const run = runs[runIndex] ?? [];
  const position = isAfterLast ? run.length : lowerBound(run, item.key);
  const replaced = run[position];
  if (replaced?.key === item.key) {
    run[position] = item;
    updateSummary(sorted, runIndex, item, replaced);
    return replaced;
  }
  updateSummary(sorted, runIndex, item, null);
  sorted.size += 1;
  run.splice(position, 0, item);
  if (run.length <= itemsMax) return null;
  // When keys arrive in order, split at the end, so that the earlier runs stay full.
  const isLast = position === run.length - 1 && runIndex === runs.length - 1;
  const upper = run.splice(isLast ? position : itemsMax / 2);
  runs.splice(runIndex + 1, 0, upper);
  bounds.splice(runIndex + 1, 0, upper[0]?.key ?? item.key);
  summaries.splice(runIndex, 1, null, null);
  return null;
}

function updateSummary<Item extends Keyed>(
  { summaries }: SortedRuns<Item>,
  runIndex: number,
  item: Item,
  replaced: Item | null,
): void {
  if (summaries[runIndex]?.update(item, replaced) === false) summaries[runIndex] = null;
}

export function remove<Item extends Keyed>(sorted: SortedRuns<Item>, key: Bytes): void {
  const { runs, bounds, summaries } = sorted;
  const runIndex = findRun(bounds, key);
  const run = runs[runIndex] ?? [];
  const position = lowerBound(run, key);
  if (run[position]?.key !== key) return;
  sorted.size -= 1;
  run.splice(position, 1);
  summaries[runIndex] = null;
  if (run.length > 0 || runs.length === 1) return;
  runs.splice(runIndex, 1);
  bounds.splice(runIndex, 1);
  summaries.splice(runIndex, 1);
}

/**
 * Replaces each item of the interval with the result of `replace`, which must have the same key.
 *
 * The end is searched once, because comparing every key would take most of the time.
 */
export function replaceWithin<Item extends Keyed>(
  sorted: SortedRuns<Item>,
  { from, to }: Interval,
  replace: (item: Item) => Item,
): void {
  const { runs, bounds } = sorted;
  const [first, last] = [
    findRun(bounds, from),
    to === null ? runs.length - 1 : findRun(bounds, to),
  ];
  for (let runIndex = first; runIndex <= last; runIndex += 1) {
    const run = runs[runIndex] ?? [];
    const end = runIndex === last && to !== null ? lowerBound(run, to) : run.length;
    for (
      let position = runIndex === first ? lowerBound(run, from) : 0;
      position < end;
      position += 1
    ) {
      const item = run[position];
      if (item === undefined) continue;
      const replacement = replace(item);
      run[position] = replacement;
      if (replacement !== item) updateSummary(sorted, runIndex, replacement, item);
    }
  }
}

/**
 * Visits the items from `key` on, in order, until `visit` returns false. Change nothing meanwhile.
 */
export function visitFrom<Item extends Keyed>(
  { runs, bounds }: SortedRuns<Item>,
  key: Bytes,
  visit: (item: Item) => boolean,
): void {
  let runIndex = findRun(bounds, key);
  let position = lowerBound(runs[runIndex] ?? [], key);
  for (; runIndex < runs.length; runIndex += 1) {
    const run = runs[runIndex] ?? [];
    for (; position < run.length; position += 1) {
      const item = run[position];
      if (item === undefined || !visit(item)) return;
    }
    position = 0;
  }
}

/** The number of items in the interval. Only the first and the last run are searched. */
export function countWithin<Item extends Keyed>(
  { runs, bounds }: SortedRuns<Item>,
  { from, to }: Interval,
): number {
  const [first, last] = [
    findRun(bounds, from),
    to === null ? runs.length - 1 : findRun(bounds, to),
  ];
  let count = -lowerBound(runs[first] ?? [], from);
  for (let runIndex = first; runIndex < last; runIndex += 1) count += runs[runIndex]?.length ?? 0;
  const lastRun = runs[last] ?? [];
  return count + (to === null ? lastRun.length : lowerBound(lastRun, to));
}

/** A key about a thousand items into the interval; null if the interval has no more items than that. */
export function findPageEnd<Item extends Keyed>(
  { runs, bounds }: SortedRuns<Item>,
  { from, to }: Interval,
): Bytes | null {
  const key = runs[findRun(bounds, from) + runsInPage]?.[0]?.key ?? null;
  return key !== null && (to === null || key < to) ? key : null;
}

const runsInPage = 3;

/** The run in which `key` belongs. */
export function findRun(bounds: readonly Bytes[], key: Bytes): number {
  let low = 0;
  let high = bounds.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >>> 1;
    const bound = bounds[middle];
    if (bound !== undefined && bound <= key) low = middle;
    else high = middle - 1;
  }
  return low;
}

/** The index of the first item at or after `key`. */
export function lowerBound(run: readonly Keyed[], key: Bytes): number {
  let low = 0;
  let high = run.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const item = run[middle];
    if (item !== undefined && item.key < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
