/**
 * Frees the memory of the entries that a snapshot has replaced. They are applied, so the store has its own copy of their values.
 *
 * Safety assumes: code that takes entries from the log and reads them in a later turn has called `preventFreeing`.
 */
import type { Entry } from "../consensus/state/entry.ts";
import { free } from "../consensus/state/freeable.ts";
import { entryAt, type Log, sliceEntries } from "../consensus/state/log.ts";

/** @param pending the entries that still wait to be written or sent */
export function freeDroppedEntries(previous: Log, compacted: Log, pending: readonly Entry[]): void {
  const inUse = new Set<ArrayBufferLike | undefined>(pending.map(({ bytes }) => bytes.buffer));
  // Consecutive entries that arrived in one frame share its buffer.
  inUse.add(entryAt(compacted, compacted.before.index + 1)?.bytes.buffer);
  for (const { bytes } of sliceEntries(previous, previous.before.index, compacted.before.index)) {
    if (!inUse.has(bytes.buffer)) free(bytes);
  }
}
