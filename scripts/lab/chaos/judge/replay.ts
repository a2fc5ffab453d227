/** Replays the merged log on the counter, entry by entry. */
import type { LogEntry } from "../observe/logs.ts";

export type Applied = {
  readonly index: number;
  readonly term: number;
  /** Identifies the operation: no two add the same. */
  readonly by: number;
  /** The counter after it. */
  readonly value: number;
};

export type Replay = {
  /** The entry that applied each operation, by the amount that it adds. */
  readonly applied: ReadonlyMap<number, Applied>;
  /** The counter as of an index; `null` if the log has a gap before it. */
  valueAt(index: number): number | null;
  /** The first index that no node showed; `null`: none is missing up to the last one seen. */
  readonly firstGap: number | null;
  readonly lastIndex: number;
  /** Entries that repeat an earlier operation. */
  readonly wrong: readonly string[];
};

/** @param entries ascending by index, each once */
export function replay(entries: readonly LogEntry[]): Replay {
  const applied = new Map<number, Applied>();
  const values: number[] = [0];
  const duplicates: string[] = [];
  let value = 0;
  let next = 1;
  for (const { index, term, count } of entries) {
    if (index !== next) break;
    next += 1;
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
    firstGap: next > lastIndex ? null : next,
    lastIndex,
    wrong: duplicates,
  };
}
