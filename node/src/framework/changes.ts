/** Feeds copies of a service's tables elsewhere: first all rows, page by page, then the changes since, by revision. */

import type { Bytes } from "../store/bytes.ts";
import { prefixInterval } from "../store/bytes.ts";
import { changesAfter, visitKeys } from "../store/keyspace.ts";
import type { Moment, Store } from "../store/store.ts";
import { valueSize } from "../store/storedValues.ts";
import type { Version } from "../store/version.ts";
import type { AnyService } from "./anyService.ts";
import type { Change, ChangeCursor, Changed } from "./changeTypes.ts";
import { type Fields, fieldKey, parseRowId, readRow } from "./tables.ts";

export type StoreView = { readonly store: Store; readonly at: Moment };

/** Versions read in one go, including those of other services. Large ones count for more. */
const versionsPerBatch = 1_000;
const versionWeight = (version: Version): number => 1 + valueSize(version) / 4_096;

/**
 * @param since null if the copy is empty
 * @returns null if the changes after `since` are compacted: the copy has to start again from empty
 * @throws Error naming the key of a row that its schema refuses
 */
export function readChanges(
  definition: AnyService,
  view: StoreView,
  since: ChangeCursor | null,
): Changed<Fields> | null {
  const tables = Object.entries(definition.fields)
    .filter(([, { kind }]) => kind === "table")
    .map(([table, field]) => ({ table, field, place: fieldKey(definition.name, table, field) }))
    .sort((one, other) => (one.place < other.place ? -1 : 1));
  const { data, compacted } = view.at;
  const from = since ?? { revision: data, key: tables[0]?.place };
  if (from.key === undefined && from.revision + 1 < compacted) return null;
  const { versions, reached, isNewest } =
    from.key === undefined
      ? keepLatestVersions(versionsAfter(view, from.revision, versionsPerBatch))
      : readPage(view, tables, { ...from, key: from.key });
  const changes = versions.flatMap((version) => {
    const { key } = version;
    const owner = tables.find(({ place }) => key.startsWith(place));
    const id = owner === undefined ? null : parseRowId(owner.place, key);
    if (owner === undefined || id === null) return [];
    const { value } = version;
    return {
      table: owner.table,
      id,
      row: value === null ? null : readRow(owner.field, key, value),
    };
  });
  return { changes: changes as Change<Fields>[], reached, isNewest };
}

/**
 * Returns the versions written after a revision, in whole revisions only.
 *
 * @param weightMax exceeded only if a single revision has more
 * @returns `upTo`: complete up to this revision; `since` itself if this member is behind it
 */
export function versionsAfter({ store, at }: StoreView, since: number, weightMax: number) {
  const versions: Version[] = [];
  let upTo = since;
  let weight = 0;
  for (const version of changesAfter(store.data, since)) {
    const { modRevision } = version;
    const isNext = modRevision !== upTo;
    if (modRevision > at.data) break;
    if (isNext && weight >= weightMax) return { versions, upTo, isNewest: false };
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

/** Reads one page of rows. Rows that change between two pages come again, with the changes after `revision`. */
function readPage(
  { store, at }: StoreView,
  tables: readonly { readonly place: Bytes }[],
  { revision, key: from }: Required<ChangeCursor>,
) {
  const versions: Version[] = [];
  let next: Bytes | null = null;
  let weight = 0;
  for (const { place } of tables) {
    const interval = prefixInterval(place);
    if (interval.to !== null && interval.to <= from) continue;
    const rest = { ...interval, from: from > place ? from : place };
    visitKeys(store.data, rest, at.data, (version) => {
      if (weight >= versionsPerBatch) next = version.key;
      else versions.push(version);
      weight += versionWeight(version);
      return next === null;
    });
    if (next !== null) break;
  }
  const reached = next === null ? { revision } : { revision, key: next };
  return { versions, reached, isNewest: false };
}
