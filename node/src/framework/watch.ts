/**
 * Reads a watched table and its changes. Events are identified by the store's revisions, so they are the same at every
 * member.
 *
 * A caller gets a change only if the handler would have selected the same rows for it at that revision. The handler runs
 * only on the newest state, but its result holds for as long as the keys that it has read stay the same. If that leaves
 * a doubt, the caller gets the whole current table, and no history.
 */

import { type Bytes, hasPrefix, isWithin, prefixInterval } from "../store/bytes.ts";
import { findErasure } from "../store/erasures.ts";
import { changesAfter, hasAllChanges, isKept, visitKeys } from "../store/keyspace.ts";
import { valueSize } from "../store/storedValues.ts";
import type { Version } from "../store/version.ts";
import { type StoreView, versionsAfter } from "./changes.ts";
import type { Selection } from "./watchedTable.ts";

/** What an earlier run of the handler has selected for the same stream. It holds up to `revision`. */
export type EarlierSelection = Selection & { readonly revision: number };

/** How many changes of the store one call reads, including changes to other services' keys. */
const changesPerBatch = 5_000;
/** A stream sends about this much at a time. */
const pieceBytes = 16_384;

export const measureRow = (version: Version): number => version.key.length + valueSize(version);

/** Whether the changes after `since` still exist, and the caller may see them all. */
export function mayContinue(
  view: StoreView,
  selection: Selection,
  since: number,
  earlier: EarlierSelection | null,
): boolean {
  const { store, at } = view;
  const compacted = Math.max(at.compacted, findErasure(store, at, selection.keyPrefix).watchFrom);
  if (since + 1 < compacted || since > at.data) return false;
  if (earlier === null) {
    // Only the client vouches for `since`. It may have learnt an owner's name just now, or have been another caller.
    if (selection.isOwned || selection.readsOutsideStore) return false;
    return countChangesOf(selection.reads, view, since) === 0;
  }
  if (earlier.keyPrefix !== selection.keyPrefix) return false;
  // Between two changes, the caller may have been without access.
  return countChangesOf([...earlier.reads, ...selection.reads], view, earlier.revision) <= 1;
}

/** Counts the revisions after `since` that change one of the keys. @returns Infinity if that is not known */
function countChangesOf(keys: Selection["reads"], view: StoreView, since: number): number {
  if (keys.length === 0) return 0;
  const { versions, isNewest } = versionsAfter(view, since, changesPerBatch);
  if (!isNewest || !hasAllChanges(view.store.data, since)) return Number.POSITIVE_INFINITY;
  const changes = versions.filter(({ key }) => keys.some((interval) => isWithin(key, interval)));
  return new Set(changes.map(({ modRevision }) => modRevision)).size;
}

/** @returns the next changes below the prefix, one list for each revision. They are complete up to `upTo`. */
export function listNextChanges({ store, at }: StoreView, keyPrefix: Bytes, since: number) {
  const byRevision = new Map<number, Version[]>();
  let upTo = since;
  let bytes = 0;
  let count = 0;
  for (const version of changesAfter(store.data, since)) {
    const { key, modRevision } = version;
    if (modRevision > at.data) break;
    if (modRevision !== upTo && (bytes >= pieceBytes || count >= changesPerBatch))
      return { byRevision, upTo };
    upTo = modRevision;
    count += 1;
    if (!hasPrefix(key, keyPrefix)) continue;
    byRevision.getOrInsert(modRevision, []).push(version);
    bytes += measureRow(version);
  }
  return { byRevision, upTo: at.data };
}

/** The rows below `keyPrefix` as they were at `revision`, beginning at the key `from`. */
export type RemainingRows = {
  readonly keyPrefix: Bytes;
  readonly revision: number;
  readonly from: Bytes;
};

/** @returns some of the rows, and the key of the next row; null if the store has dropped that revision */
export function listNextRows(
  { store, at }: StoreView,
  { keyPrefix, revision, from }: RemainingRows,
) {
  const { data } = store;
  const isErased = findErasure(store, at, keyPrefix).revision > revision;
  if (!(isErased ? hasAllChanges(data, revision) : isKept(data, revision))) return null;
  const page = { rows: [] as Version[], nextKey: null as Bytes | null };
  let bytes = 0;
  visitKeys(data, { ...prefixInterval(keyPrefix), from }, revision, (version) => {
    if (bytes >= pieceBytes) page.nextKey = version.key;
    else page.rows.push(version);
    bytes += measureRow(version);
    return page.nextKey === null;
  });
  return page;
}
