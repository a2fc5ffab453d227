/** A leader's record of the marks in its log. */
import type { Entry } from "../state/entry.ts";
import { type Log, sliceEntries } from "../state/log.ts";

export type Marks = {
  /** Index of the last mark; 0 if the log holds none. */
  readonly at: number;
  /** Index of the last mark that a checkpoint covers. */
  readonly covered: number;
  /** Number of entries after the last mark, not counting marks and checkpoints. */
  readonly unmarked: number;
  /** When the first of the `unmarked` entries arrived, as far as this leader knows. */
  readonly sinceMs: number;
};

/** Reads the marks from the log of a leader that takes over. */
export function readMarks(log: Log, nowMs: number): Marks {
  const noMarks: Marks = { at: 0, covered: 0, unmarked: 0, sinceMs: nowMs };
  return updateMarks(noMarks, sliceEntries(log, log.before.index, log.last.index), nowMs);
}

export function updateMarks(marks: Marks, entries: readonly Entry[], nowMs: number): Marks {
  let { at, covered, unmarked, sinceMs } = marks;
  for (const { index, body } of entries) {
    if (body.kind === "mark") {
      at = index;
      unmarked = 0;
    } else if (body.kind === "checkpoint") {
      covered = Math.max(covered, body.checkpoint.index);
    } else {
      if (unmarked === 0) sinceMs = nowMs;
      unmarked += 1;
    }
  }
  return { at, covered, unmarked, sinceMs };
}
