/**
 * Items sorted by key and changed in place. They are kept in runs of some hundred
 * items, which are sorted as well.
 *
 * An insertion moves at most the items of one run and, when a run is split, the list of runs. With
 * a million keys those are some thousand pointers, which costs less than balancing a tree.
 */
import { type Bytes, type Interval, noBytes } from "./bytes.ts";

type Keyed = { readonly key: Bytes };

/** Something that a reader has computed from one run, and keeps for later. */
export type Summary<Item> = {
  /** Called when `item` joins the run, or replaces `replaced`. @returns false if the summary is no longer right */
  update(item: Item, replaced: Item | null): boolean;
};

export type SortedRuns<Item extends Keyed> = {
  /** No run is empty, unless it is the only one. */
  readonly runs: Item[][];
  /**
   * For each run, a key that is at most its first, and above all keys of earlier runs. Searching these takes fewer
   * reads of scattered memory than looking into the runs.
   */
  readonly bounds: Bytes[];
  /** One for each run; null until a reader sets it, and again after the run is split or loses an item. */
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
export function insert<Item extends Keyed>(into: SortedRuns<Item>, item: Item): Item | null {
  const { runs, bounds, summaries } = into;
  const last = runs.at(-1)?.at(-1);
  // A snapshot's keys arrive in order, so most go to the end.
  const isAfterLast = last !== undefined && last.key < item.key;
  const number = isAfterLast ? runs.length - 1 : findRun(bounds, item.key);
  const run = runs[number] ?? [];
  const position = isAfterLast ? run.length : lowerBound(run, item.key);
  const replaced = run[position];
  if (replaced?.key === item.key) {
    run[position] = item;
    updateSummary(into, number, item, replaced);
    return replaced;
  }
  updateSummary(into, number, item, null);
  into.size += 1;
  run.splice(position, 0, item);
  if (run.length <= itemsMax) return null;
  // Keys that arrive in order leave full runs behind.
  const isLast = position === run.length - 1 && number === runs.length - 1;
  const upper = run.splice(isLast ? position : itemsMax / 2);
  runs.splice(number + 1, 0, upper);
  bounds.splice(number + 1, 0, upper[0]?.key ?? item.key);
  summaries.splice(number, 1, null, null);
  return null;
}

function updateSummary<Item extends Keyed>(
  { summaries }: SortedRuns<Item>,
  number: number,
  item: Item,
  replaced: Item | null,
): void {
  if (summaries[number]?.update(item, replaced) === false) summaries[number] = null;
}

export function remove<Item extends Keyed>(from: SortedRuns<Item>, key: Bytes): void {
  const { runs, bounds, summaries } = from;
  const number = findRun(bounds, key);
  const run = runs[number] ?? [];
  const position = lowerBound(run, key);
  if (run[position]?.key !== key) return;
  from.size -= 1;
  run.splice(position, 1);
  summaries[number] = null;
  if (run.length > 0 || runs.length === 1) return;
  runs.splice(number, 1);
  bounds.splice(number, 1);
  summaries.splice(number, 1);
}

/**
 * Replaces each item of the interval with the result of `replace`, which must have the same key.
 *
 * The end is searched once, because comparing every key would take most of the time.
 */
export function replaceWithin<Item extends Keyed>(
  within: SortedRuns<Item>,
  { from, to }: Interval,
  replace: (item: Item) => Item,
): void {
  const { runs, bounds } = within;
  const [first, last] = [
    findRun(bounds, from),
    to === null ? runs.length - 1 : findRun(bounds, to),
  ];
  for (let number = first; number <= last; number += 1) {
    const run = runs[number] ?? [];
    const end = number === last && to !== null ? lowerBound(run, to) : run.length;
    for (
      let position = number === first ? lowerBound(run, from) : 0;
      position < end;
      position += 1
    ) {
      const item = run[position];
      if (item === undefined) continue;
      const replacement = replace(item);
      run[position] = replacement;
      if (replacement !== item) updateSummary(within, number, replacement, item);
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
  let number = findRun(bounds, key);
  let position = lowerBound(runs[number] ?? [], key);
  for (; number < runs.length; number += 1) {
    const run = runs[number] ?? [];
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
  for (let number = first; number < last; number += 1) count += runs[number]?.length ?? 0;
  const end = runs[last] ?? [];
  return count + (to === null ? end.length : lowerBound(end, to));
}

/** A key about a thousand items into the interval; null if it has no more than that. */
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
