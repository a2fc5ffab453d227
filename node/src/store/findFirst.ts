/** Reads sorted items one at a time, in either order. The items may change between two reads. */
import { type Bytes, type Interval, isWithin, keyAfter } from "./bytes.ts";
import { findRun, lowerBound, type SortedRuns } from "./sortedRuns.ts";

export type Order = "asc" | "desc";

/**
 * The first item of the interval in that order. Among equal keys, the earlier source wins.
 * @param accepts skips the items for which it returns false
 */
export function findFirst<Item extends { readonly key: Bytes }>(
  sources: readonly SortedRuns<Item>[],
  keys: Interval,
  order: Order,
  accepts: (item: Item) => boolean = () => true,
): Item | null {
  const step = order === "asc" ? 1 : -1;
  const start = order === "asc" ? keys.from : keys.to;

  function search({ runs, bounds }: SortedRuns<Item>): Item | null {
    let runIndex = start === null ? runs.length - 1 : findRun(bounds, start);
    let run = runs[runIndex] ?? [];
    let position = (start === null ? run.length : lowerBound(run, start)) + Math.min(step, 0);
    while (runIndex >= 0 && runIndex < runs.length) {
      for (let item = run[position]; item !== undefined; item = run[position]) {
        if (!isWithin(item.key, keys)) return null;
        if (accepts(item)) return item;
        position += step;
      }
      runIndex += step;
      run = runs[runIndex] ?? [];
      position = step > 0 ? 0 : run.length - 1;
    }
    return null;
  }

  return sources.map(search).reduce((first, item) => {
    if (first === null || item === null) return first ?? item;
    return (step > 0 ? item.key < first.key : item.key > first.key) ? item : first;
  });
}

/** The part of the interval that comes after this key in that order. It may end before it begins. */
export function keysBeyond({ from, to }: Interval, key: Bytes, order: Order): Interval {
  if (order === "asc") return { from: key < from ? from : keyAfter(key), to };
  return { from, to: to !== null && to < key ? to : key };
}
