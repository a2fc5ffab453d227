/**
 * Decides whether a watch of an app's private keys can go on from a revision that the cluster has compacted. All clients
 * share one history, so otherwise a busy neighbour would end an app's idle watches and waiting locks at their next reconnection.
 *
 * Compaction drops a put only if a later change of its key is compacted too, and the last such change leaves a trace: a put
 * stays in the store with its revision, and a deletion goes into store/compactedDeletions.ts. A watch that finds no trace
 * has missed nothing.
 *
 * Two operations change keys without leaving a trace, so a watch that began before either cannot go on: a restore takes
 * keys back to a backup, and an erasure purges their history.
 */
import { type Bytes, type Interval, keyAfter } from "../../store/bytes.ts";
import { isAppKey, mayHaveDeletion } from "../../store/compactedDeletions.ts";
import { findErasure } from "../../store/erasures.ts";
import { isDeletion, isKept, type Keyspace, versionAt } from "../../store/keyspace.ts";
import { visitFrom } from "../../store/sortedRuns.ts";
import type { Steps } from "../../store/steps.ts";
import { historyBegin, type Moment, type Store } from "../../store/store.ts";
import type { Version } from "../../store/version.ts";
import { restoredKey } from "../backup/finishRestore.ts";
import { finishedKey, isRestoring, readProgress } from "../backup/progress.ts";
import { createLookup } from "../etcd/rights.ts";

export type CompactedWatch = {
  readonly interval: Interval;
  /** The first revision that the watch has not read. */
  readonly start: number;
  readonly wantsPuts: boolean;
};

export type Resumption = {
  /**
   * The puts of the revision `start`, in the order of their keys. etcd's Go client resumes an idle watch at the revision at
   * which it was created, and so asks for the put that came just before it.
   */
  readonly puts: readonly Version[];
  /** The watch has no other event up to this revision, and the history has all later ones. */
  readonly upTo: number;
};

/** Versions visited per step, which takes about 0.1 ms. */
const versionsPerStep = 1_000;

/**
 * The store may be written and compacted meanwhile. The result is void if erased history was purged meanwhile.
 *
 * @returns null if the watch may have missed an event, or does not watch an app's keys
 */
export function* resumeWatch(
  store: Store,
  moment: Moment,
  watch: CompactedWatch,
): Steps<Resumption | null> {
  const { data } = store;
  const { interval, start } = watch;
  if (!isAppKey(interval.from)) return null;
  const { watchFrom: erasureEnd } = findErasure(store, moment, interval.from);
  if (start < Math.max(findRestoreEnd(store, moment), erasureEnd)) return null;
  const { puts, next } = yield* findNextChange(data, moment, watch);
  if (next < moment.compacted || !isKept(data, next - 1)) return null;
  // This comes last, because compaction moves deletions from the keys to the record.
  const mayBeDeleted = mayHaveDeletion(data.compactedDeletions, interval, start - 1);
  if (mayBeDeleted && !isOneLastingKey(data, moment, watch)) return null;
  return { puts, upTo: Math.min(next - 1, moment.data) };
}

/** The first revision after the last restore; 0 if there was none, and infinite during one. */
function findRestoreEnd(store: Store, moment: Moment): number {
  const lookup = createLookup(store, moment.system);
  if (isRestoring(lookup)) return Number.POSITIVE_INFINITY;
  const restore = readProgress(lookup, finishedKey);
  if (restore === null) return 0;
  const raisedTo = versionAt(store.data, restoredKey, moment.data)?.createRevision ?? 0;
  return Math.max(raisedTo, restore.revision + restore.bump);
}

/**
 * Searches the retained versions of the watched keys. It stops early if it finds a compacted change.
 *
 * @returns the puts at `start`, and the revision of the first other change from then on, which is infinite if there is none
 */
function* findNextChange(
  data: Keyspace,
  { compacted }: Moment,
  { interval, start, wantsPuts }: CompactedWatch,
): Steps<{ readonly puts: readonly Version[]; readonly next: number }> {
  const puts: Version[] = [];
  let next = Number.POSITIVE_INFINITY;
  let rest: Bytes | null = interval.from;
  let visited = 0;

  function visitKey(newest: Version): boolean {
    if (interval.to !== null && newest.key >= interval.to) return false;
    for (let version: Version | null = newest; version !== null; version = version.previous) {
      visited += 1;
      if (version.modRevision < start) break;
      if (!isDeletion(version) && !wantsPuts) continue;
      if (!isDeletion(version) && version.modRevision === start) puts.push(version);
      else next = Math.min(next, version.modRevision);
    }
    if (visited >= versionsPerStep) rest = keyAfter(newest.key);
    return rest === null;
  }

  while (rest !== null && next >= compacted) {
    const from = rest;
    rest = null;
    visited = 0;
    visitFrom(data.newest, from, visitKey);
    if (rest !== null) yield;
  }
  return { puts, next };
}

/**
 * Whether the watch has one key, which existed throughout the compacted revisions. Locks and elections wait with such watches,
 * so they do not depend on the record of deletions, which may be coarse or missing.
 */
function isOneLastingKey(data: Keyspace, moment: Moment, watch: CompactedWatch): boolean {
  const { from, to } = watch.interval;
  const revision = Math.max(historyBegin(moment), data.lastDroppedRevision);
  const version = to === keyAfter(from) ? versionAt(data, from, revision) : null;
  return version !== null && version.createRevision <= watch.start;
}
