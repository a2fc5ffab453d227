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
  /** Called when `item` joins the run, or replaces `former`. @returns false if the summary is no longer right */
  update(item: Item, former: Item | null): boolean;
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
  const run = runs[runFor(bounds, key)] ?? [];
  const item = run[placeIn(run, key)];
  return item?.key === key ? item : null;
}

/** @returns the item with the same key that was replaced; null if there was none */
export function insert<Item extends Keyed>(into: SortedRuns<Item>, item: Item): Item | null {
  const { runs, bounds, summaries } = into;
  const last = runs.at(-1)?.at(-1);
  // A snapshot's keys arrive in order, so most go to the end.
  const isBehind = last !== undefined && last.key < item.key;
  const number = isBehind ? runs.length - 1 : runFor(bounds, item.key);
  const run = runs[number] ?? [];
  const place = isBehind ? run.length : placeIn(run, item.key);
  const former = run[place];
  if (former?.key === item.key) {
    run[place] = item;
    updateSummary(into, number, item, former);
    return former;
  }
  updateSummary(into, number, item, null);
  into.size += 1;
  run.splice(place, 0, item);
  if (run.length <= itemsMax) return null;
  // Keys that arrive in order leave full runs behind.
  const isLast = place === run.length - 1 && number === runs.length - 1;
  const upper = run.splice(isLast ? place : itemsMax / 2);
  runs.splice(number + 1, 0, upper);
  bounds.splice(number + 1, 0, upper[0]?.key ?? item.key);
  summaries.splice(number, 1, null, null);
  return null;
}

function updateSummary<Item extends Keyed>(
  { summaries }: SortedRuns<Item>,
  number: number,
  item: Item,
  former: Item | null,
): void {
  if (summaries[number]?.update(item, former) === false) summaries[number] = null;
}

export function remove<Item extends Keyed>(from: SortedRuns<Item>, key: Bytes): void {
  const { runs, bounds, summaries } = from;
  const number = runFor(bounds, key);
  const run = runs[number] ?? [];
  const place = placeIn(run, key);
  if (run[place]?.key !== key) return;
  from.size -= 1;
  run.splice(place, 1);
  summaries[number] = null;
  if (run.length > 0 || runs.length === 1) return;
  runs.splice(number, 1);
  bounds.splice(number, 1);
  summaries.splice(number, 1);
}

/**
 * Replaces each item of the interval with the result of `other`, which must have the same key.
 *
 * The end is searched once, because comparing every key would take most of the time.
 */
export function replaceWithin<Item extends Keyed>(
  within: SortedRuns<Item>,
  { from, to }: Interval,
  other: (item: Item) => Item,
): void {
  const { runs, bounds } = within;
  const [first, last] = [runFor(bounds, from), to === null ? runs.length - 1 : runFor(bounds, to)];
  for (let number = first; number <= last; number += 1) {
    const run = runs[number] ?? [];
    const end = number === last && to !== null ? placeIn(run, to) : run.length;
    for (let place = number === first ? placeIn(run, from) : 0; place < end; place += 1) {
      const item = run[place];
      if (item === undefined) continue;
      const replacement = other(item);
      run[place] = replacement;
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
  let number = runFor(bounds, key);
  let place = placeIn(runs[number] ?? [], key);
  for (; number < runs.length; number += 1) {
    const run = runs[number] ?? [];
    for (; place < run.length; place += 1) {
      const item = run[place];
      if (item === undefined || !visit(item)) return;
    }
    place = 0;
  }
}

/** The number of items in the interval. Only the first and the last run are searched. */
export function countWithin<Item extends Keyed>(
  { runs, bounds }: SortedRuns<Item>,
  { from, to }: Interval,
): number {
  const [first, last] = [runFor(bounds, from), to === null ? runs.length - 1 : runFor(bounds, to)];
  let count = -placeIn(runs[first] ?? [], from);
  for (let number = first; number < last; number += 1) count += runs[number]?.length ?? 0;
  const end = runs[last] ?? [];
  return count + (to === null ? end.length : placeIn(end, to));
}

/** A key about a thousand items into the interval; null if it has no more than that. */
export function pageEndIn<Item extends Keyed>(
  { runs, bounds }: SortedRuns<Item>,
  { from, to }: Interval,
): Bytes | null {
  const key = runs[runFor(bounds, from) + runsInPage]?.[0]?.key ?? null;
  return key !== null && (to === null || key < to) ? key : null;
}

const runsInPage = 3;

/** The run in which `key` belongs. */
export function runFor(bounds: readonly Bytes[], key: Bytes): number {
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
export function placeIn(run: readonly Keyed[], key: Bytes): number {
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
