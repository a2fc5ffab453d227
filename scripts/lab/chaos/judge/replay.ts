/** Replays the merged log on the counter, entry by entry. */
import type { LogEntry } from "../observe/logs.ts";

export type Applied = {
  readonly index: number;
  readonly term: number;
  /** The amount of the increment. It identifies the operation, because every increment has a different amount. */
  readonly by: number;
  /** The counter's value after this entry. */
  readonly value: number;
};

export type Replay = {
  /** The entry that applied each operation, by the amount that it adds. */
  readonly applied: ReadonlyMap<number, Applied>;
  /** The counter as of an index; `null` if the log has a gap before it. */
  valueAt(index: number): number | null;
  /** The first index that no node returned, or `null` if there is no gap up to the last entry that was read. */
  readonly firstGap: number | null;
  readonly lastIndex: number;
  /** Entries that repeat an earlier operation. */
  readonly duplicates: readonly string[];
};

/** @param entries in ascending order of index, without duplicates */
export function replay(entries: readonly LogEntry[]): Replay {
  const applied = new Map<number, Applied>();
  const values: number[] = [0];
  const duplicates: string[] = [];
  let value = 0;
  let nextIndex = 1;
  for (const { index, term, count } of entries) {
    if (index !== nextIndex) break;
    nextIndex += 1;
    if (count !== null) {
      const by = count - value;
      const first = applied.get(by);
      if (first === undefined) applied.set(by, { index, term, by, value: count });
      else duplicates.push(`entry ${index} adds ${by} again: it was added at ${first.index}`);
      value = count;
    }
    values[index] = value;
  }
  const lastIndex = entries.at(-1)?.index ?? 0;
  return {
    applied,
    valueAt: (index) => values[index] ?? null,
    firstGap: nextIndex > lastIndex ? null : nextIndex,
    lastIndex,
    duplicates,
  };
}
