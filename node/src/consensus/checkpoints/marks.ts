/** A leader's record of the marks in its log. */
import type { Entry } from "../state/entry.ts";
import { type Log, sliceEntries } from "../state/log.ts";

export type Marks = {
  /** Index of the last mark; 0 if the log holds none. */
  readonly lastIndex: number;
  /** Index of the last mark that a checkpoint covers. */
  readonly coveredIndex: number;
  /** Number of entries after the last mark, not counting marks and checkpoints. */
  readonly unmarkedCount: number;
  /** When the first of the `unmarkedCount` entries arrived, as far as this leader knows. */
  readonly sinceMs: number;
};

/** Reads the marks from the log of a leader that takes over. */
export function readMarks(log: Log, nowMs: number): Marks {
  const noMarks: Marks = { lastIndex: 0, coveredIndex: 0, unmarkedCount: 0, sinceMs: nowMs };
  return updateMarks(noMarks, sliceEntries(log, log.before.index, log.last.index), nowMs);
}

export function updateMarks(marks: Marks, entries: readonly Entry[], nowMs: number): Marks {
  let { lastIndex, coveredIndex, unmarkedCount, sinceMs } = marks;
  for (const { index, body } of entries) {
    if (body.kind === "mark") {
      lastIndex = index;
      unmarkedCount = 0;
    } else if (body.kind === "checkpoint") {
      coveredIndex = Math.max(coveredIndex, body.checkpoint.index);
    } else {
      if (unmarkedCount === 0) sinceMs = nowMs;
      unmarkedCount += 1;
    }
  }
  return { lastIndex, coveredIndex, unmarkedCount, sinceMs };
}
