/** Every entry that any boot has written, as one tree. The checks use it instead of the core's own reading of a log. */
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import { type Hash, noHash } from "../../../node/src/consensus/state/ids.ts";

export type TrueEntry = {
  readonly index: number;
  readonly hash: Hash;
  readonly parent: TrueEntry | null;
  /** The own beginning of the log that ends here. */
  readonly beginning: Hash;
};

export type History = Map<Hash, TrueEntry>;

export const emptyLog: TrueEntry = { index: 0, hash: noHash, parent: null, beginning: noHash };

/** The first boot that writes an entry is the leader that made it, so `previous` is then its true parent. */
export function recordEntries(history: History, previous: Hash, entries: readonly Entry[]): void {
  let parent = getEntry(history, previous);
  for (const { index, hash, body } of entries) {
    const begins = body.kind === "term-start" && (body.cold || index === 1);
    const beginning = begins ? body.beginning : parent.beginning;
    parent = history.get(hash) ?? { index, hash, parent, beginning };
    history.set(hash, parent);
  }
}

export function getEntry(history: History, hash: Hash): TrueEntry {
  const entry = hash === noHash ? emptyLog : history.get(hash);
  if (entry === undefined) throw new Error(`expected that a boot has written the entry ${hash}`);
  return entry;
}

/** True if the log that ends with `last` holds `entry`. */
export function holds(last: TrueEntry, entry: TrueEntry): boolean {
  let current = last;
  while (current.index > entry.index && current.parent !== null) current = current.parent;
  return current === entry;
}

export function areOnOneChain(a: TrueEntry, b: TrueEntry): boolean {
  return holds(a, b) || holds(b, a);
}
