/**
 * Supplies external copies of a service's tables: first all rows, page by page, and then the later changes, in revision
 * order.
 */

import type { Bytes } from "../store/bytes.ts";
import { prefixInterval } from "../store/bytes.ts";
import { findErasure } from "../store/erasures.ts";
import { changesAfter, visitKeys } from "../store/keyspace.ts";
import type { Moment, Store } from "../store/store.ts";
import { valueSize } from "../store/storedValues.ts";
import type { Version } from "../store/version.ts";
import type { AnyService } from "./anyService.ts";
import type { Change, ChangeCursor, Changed } from "./changeTypes.ts";
import { readRow } from "./storedRows.ts";
import { type Fields, fieldKey, parseRowId } from "./tables.ts";

/** The store, and in `at` the revisions at which it is read. */
export type StoreView = { readonly store: Store; readonly at: Moment };

/**
 * How many versions one batch reads, including versions of other services' keys. A large value counts as several
 * versions.
 */
const versionsPerBatch = 1_000;
const versionWeight = (version: Version): number => 1 + valueSize(version) / 4_096;

/**
 * @param since null if the copy is empty
 * @returns null if the changes after `since` are compacted. The copy must then be rebuilt from scratch
 * @throws Error with the row's key, if a row does not match its schema
 */
export function readChanges(
  definition: AnyService,
  view: StoreView,
  since: ChangeCursor | null,
): Changed<Fields> | null {
  const tables = Object.entries(definition.fields)
    .filter(([, { kind }]) => kind === "table")
    .map(([table, field]) => ({ table, field, keyPrefix: fieldKey(definition.name, table, field) }))
    .sort((left, right) => (left.keyPrefix < right.keyPrefix ? -1 : 1));
  const { data } = view.at;
  const erasures = tables.map(({ keyPrefix }) => findErasure(view.store, view.at, keyPrefix));
  const compacted = Math.max(view.at.compacted, ...erasures.map(({ watchFrom }) => watchFrom));
  const cursor = since ?? { revision: data, key: tables[0]?.keyPrefix };
  if (cursor.key === undefined && cursor.revision + 1 < compacted) return null;
  const { versions, reached, isNewest } =
    cursor.key === undefined
      ? keepLatestVersions(versionsAfter(view, cursor.revision, versionsPerBatch))
      : readPage(view, tables, { ...cursor, key: cursor.key });
  const changes = versions.flatMap((version) => {
    const { key } = version;
    const matchingTable = tables.find(({ keyPrefix }) => key.startsWith(keyPrefix));
    const id = matchingTable === undefined ? null : parseRowId(matchingTable.keyPrefix, key);
    if (matchingTable === undefined || id === null) return [];
    const { value } = version;
    return {
      table: matchingTable.table,
      id,
      row: value === null ? null : readRow(matchingTable.field, key, value),
    };
  });
  return { changes: changes as Change<Fields>[], reached, isNewest };
}

/**
 * Returns the versions written after a revision. A revision is never split between batches.
 *
 * @param weightMax the batch limit, which is exceeded only to complete a revision
 * @returns `upTo` is the revision up to which the batch is complete. It equals `since` if this member has not reached
 * `since` yet
 */
export function versionsAfter({ store, at }: StoreView, since: number, weightMax: number) {
  const versions: Version[] = [];
  let upTo = since;
  let weight = 0;
  for (const version of changesAfter(store.data, since)) {
    const { modRevision } = version;
    const isNewRevision = modRevision !== upTo;
    if (modRevision > at.data) break;
    if (isNewRevision && weight >= weightMax) return { versions, upTo, isNewest: false };
    versions.push(version);
    weight += versionWeight(version);
    upTo = modRevision;
  }
  return { versions, upTo: Math.max(since, at.data), isNewest: true };
}

function keepLatestVersions({ versions, upTo, isNewest }: ReturnType<typeof versionsAfter>) {
  const byKey = new Map(versions.map((version) => [version.key, version]));
  return { versions: [...byKey.values()], reached: { revision: upTo }, isNewest };
}

/**
 * Reads one page of rows. A row that changes between two pages is sent again later, with the changes after `revision`.
 */
function readPage(
  { store, at }: StoreView,
  tables: readonly { readonly keyPrefix: Bytes }[],
  { revision, key: from }: Required<ChangeCursor>,
) {
  const versions: Version[] = [];
  let nextKey: Bytes | null = null;
  let weight = 0;
  for (const { keyPrefix } of tables) {
    const interval = prefixInterval(keyPrefix);
    if (interval.to !== null && interval.to <= from) continue;
    const remainingInterval = { ...interval, from: from > keyPrefix ? from : keyPrefix };
    visitKeys(store.data, remainingInterval, at.data, (version) => {
      if (weight >= versionsPerBatch) nextKey = version.key;
      else versions.push(version);
      weight += versionWeight(version);
      return nextKey === null;
    });
    if (nextKey !== null) break;
  }
  const reached = nextKey === null ? { revision } : { revision, key: nextKey };
  return { versions, reached, isNewest: false };
}
