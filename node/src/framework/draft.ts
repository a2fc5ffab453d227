/**
 * A write buffer for a service's code: reads see the store, overlaid with what the code has written so far. The writes
 * reach the store only after the code has finished. So the code can be interrupted at any point without leaving the
 * store inconsistent.
 */

import { EtcdError } from "../stateMachine/etcd/errors.ts";
import { entryBytesMax } from "../stateMachine/limits.ts";
import { eraseServiceHistory } from "../stateMachine/private/eraseHistory.ts";
import type { Transaction } from "../stateMachine/transaction.ts";
import { type Bytes, type Interval, keyAfter, singleKey } from "../store/bytes.ts";
import { findFirst, type Order } from "../store/findFirst.ts";
import { isDeletion } from "../store/keyspace.ts";
import { emptyRuns, find, insert, type SortedRuns, visitFrom } from "../store/sortedRuns.ts";
import type { Version } from "../store/version.ts";
import { estimateWriteSize, type SpaceName } from "../store/writes.ts";

/** `value` is null if it was deleted. */
type DraftEntry = { readonly key: Bytes; readonly value: Bytes | null };

export type DraftWrite = DraftEntry & { readonly space: SpaceName };

export type Draft = {
  get(space: SpaceName, key: Bytes): Pick<DraftEntry, "value"> | null;
  /** Visits keys in order, until `visit` returns false. The callback must not write. */
  visit(space: SpaceName, interval: Interval, visit: (entry: DraftEntry) => boolean): void;
  /** The first of the clients' keys in the interval, in that order. */
  findFirst(interval: Interval, order: Order): Bytes | null;
  /** @throws EtcdError writesTooLarge */
  put(space: SpaceName, key: Bytes, value: Bytes): void;
  /** @returns how many keys were deleted */
  delete(space: SpaceName, interval: Interval): number;
  /** Erases the history of the private tables, once the writes have reached the store. */
  eraseHistory(): void;
  /** Makes `write` and `end` throw this error, even if the service's code catches it. */
  abort(error: Error): void;
  /** If the callback throws, its writes are rolled back. Earlier writes are kept. */
  attempt<Result>(operation: () => Result): Result;
};

/**
 * @param owner the service's name, for the error that is thrown if its code uses the draft after the command has ended
 */
export function createDraft(
  transaction: Transaction,
  owner: string,
): {
  readonly draft: Draft;
  readonly writes: readonly DraftWrite[];
  /** The caller checks the shares. @param selected defaults to all writes */
  write(selected?: Iterable<DraftWrite>): void;
  end(): void;
} {
  const overlay = { data: emptyRuns<DraftEntry>(), system: emptyRuns<DraftEntry>() };
  const writes: DraftWrite[] = [];
  let [bytes, hasEnded, erases] = [0, false, false];
  let abortedBy: Error | null = null;

  function requireActive(): void {
    if (hasEnded)
      throw new Error(`${owner}: a command has ended, but its code still uses the tables`);
  }

  /** Checked again at the end, in case the service's code caught the first error. */
  function requireWithinSizeLimit(): void {
    if (bytes > entryBytesMax) throw new EtcdError("writesTooLarge");
  }

  function recordWrite(space: SpaceName, entry: DraftEntry): void {
    requireActive();
    const { key, value } = entry;
    const written = { space, key, lease: "" as Bytes, salt: "" as Bytes };
    bytes += estimateWriteSize(
      value === null
        ? { kind: "delete", space, ...singleKey(key) }
        : { kind: "put", ...written, value },
    );
    requireWithinSizeLimit();
    insert(overlay[space], entry);
    writes.push({ space, ...entry });
  }

  const draft: Draft = {
    get(space, key) {
      requireActive();
      const written = find(overlay[space], key);
      if (written === null) return transaction.get(space, key);
      return written.value === null ? null : written;
    },
    visit(space, interval, visit) {
      requireActive();
      visitMerged(overlay[space], interval, visit, (visitStored) =>
        transaction.visit(space, interval, visitStored),
      );
    },
    findFirst(interval, order) {
      requireActive();
      return findFirstMerged(overlay.data, transaction.store.data.newest, interval, order);
    },
    put: (space, key, value) => recordWrite(space, { key, value }),
    delete(space, interval) {
      const keysToDelete: Bytes[] = [];
      draft.visit(space, interval, ({ key }) => keysToDelete.push(key) > 0);
      for (const key of keysToDelete) recordWrite(space, { key, value: null });
      return keysToDelete.length;
    },
    eraseHistory() {
      requireActive();
      erases = true;
    },
    abort(error) {
      abortedBy = error;
    },
    attempt(operation) {
      const savepoint = { count: writes.length, bytes, erases };
      try {
        return operation();
      } catch (error) {
        [writes.length, bytes, erases] = [savepoint.count, savepoint.bytes, savepoint.erases];
        [overlay.data, overlay.system] = [emptyRuns(), emptyRuns()];
        for (const { space, ...entry } of writes) insert(overlay[space], entry);
        throw error;
      }
    },
  };
  return {
    draft,
    writes,
    write(selected = writes) {
      if (abortedBy !== null) throw abortedBy;
      requireWithinSizeLimit();
      for (const { space, key, value } of selected) {
        if (value === null) transaction.delete(space, singleKey(key));
        else transaction.putBeyondQuota(space, key, value);
      }
      if (erases) eraseServiceHistory(transaction, owner);
    },
    end() {
      hasEnded = true;
      if (abortedBy !== null) throw abortedBy;
    },
  };
}

export function listFinalWrites(writes: readonly DraftWrite[]): Iterable<DraftWrite> {
  return new Map(writes.map((write) => [`${write.space} ${write.key}`, write])).values();
}

/** Visits stored keys and newly written keys, merged in key order. A new write hides the stored value. */
function visitMerged(
  overlay: SortedRuns<DraftEntry>,
  { from, to }: Interval,
  visit: (entry: DraftEntry) => boolean,
  visitStored: (visit: (entry: DraftEntry) => boolean) => void,
): void {
  let next = firstFrom(overlay, from);
  let shouldContinue = true;

  /** @param end the exclusive upper bound; null for no bound */
  function visitOverlay(end: Bytes | null): void {
    while (shouldContinue && next !== null && (end === null || next.key < end)) {
      const entry = next;
      next = firstFrom(overlay, keyAfter(entry.key));
      if (entry.value !== null) shouldContinue = visit(entry);
    }
  }

  visitStored((entry) => {
    visitOverlay(entry.key);
    if (shouldContinue && next?.key !== entry.key) shouldContinue = visit(entry);
    return shouldContinue;
  });
  visitOverlay(to);
}

function findFirstMerged(
  overlay: SortedRuns<DraftEntry>,
  stored: SortedRuns<Version>,
  interval: Interval,
  order: Order,
): Bytes | null {
  const isLive = (entry: DraftEntry | Version) =>
    "version" in entry
      ? !isDeletion(entry) && find(overlay, entry.key) === null
      : entry.value !== null;
  const sources = [overlay, stored] as SortedRuns<DraftEntry | Version>[];
  return findFirst(sources, interval, order, isLive)?.key ?? null;
}

function firstFrom(overlay: SortedRuns<DraftEntry>, key: Bytes): DraftEntry | null {
  let first: DraftEntry | null = null;
  visitFrom(overlay, key, (entry) => {
    first = entry;
    return false;
  });
  return first;
}
