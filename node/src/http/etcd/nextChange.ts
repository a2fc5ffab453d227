/** Waits for a change of some keys, without being woken by changes of other keys. */
import { EtcdError } from "../../stateMachine/etcd/errors.ts";
import { type Interval, isWithin } from "../../store/bytes.ts";
import { changesAfter, hasAllChanges } from "../../store/keyspace.ts";
import type { Moment, Store } from "../../store/store.ts";
import { toAbortSignal } from "./callSignal.ts";
import { type ChangeReader, getChangeFeed } from "./changeFeed.ts";
import type { Call } from "./context.ts";

/** Keys as they were read at `revision`. The intervals do not overlap. */
export type ReadKeys = { readonly intervals: readonly Interval[]; readonly revision: number };

/** Maximum number of changes that are checked, which takes about 0.2 ms. */
const checkedChangesMax = 2_000;

/**
 * Resolves once one of the keys has changed after they were read. It also resolves if that is no longer known, for
 * example after a compaction.
 *
 * Rejects with EtcdError deadline if the call ends first; CallError
 */
export async function waitForChange(call: Call, keys: ReadKeys): Promise<void> {
  const signal = toAbortSignal(call.signal);
  const feed = getChangeFeed(call.service.store);
  const { promise, resolve } = Promise.withResolvers<void>();
  const wake = (): void => resolve();
  const reader: ChangeReader = {
    intervals: keys.intervals,
    wake,
    readRevision: keys.revision,
    pendingChanges: null,
  };
  signal.addEventListener("abort", wake);
  try {
    await call.service.store.read(
      "local",
      (store, revisions) => {
        if (signal.aborted || mayHaveChanged(keys, store, revisions)) return wake();
        feed.add(reader, store, revisions);
        feed.advance(reader, revisions.data);
      },
      { awaits: "auth" },
    );
    await promise;
  } finally {
    feed.remove(reader);
    signal.removeEventListener("abort", wake);
  }
  if (signal.aborted) throw new EtcdError("deadline");
}

function mayHaveChanged(
  { intervals, revision }: ReadKeys,
  { data }: Store,
  revisions: Moment,
): boolean {
  if (revision + 1 < revisions.compacted || !hasAllChanges(data, revision)) return true;
  let checked = 0;
  for (const { key, modRevision } of changesAfter(data, revision)) {
    if (modRevision > revisions.data) break;
    checked += 1;
    if (checked > checkedChangesMax || intervals.some((interval) => isWithin(key, interval)))
      return true;
  }
  return false;
}
