/** Feeds copies of a service's tables elsewhere: first all rows, page by page, then the changes since, by revision. */

import type { Bytes } from "../store/bytes.ts";
import { startingWith } from "../store/bytes.ts";
import { changesAfter, visitKeys } from "../store/keyspace.ts";
import type { Moment, Store } from "../store/store.ts";
import { valueBytesOf } from "../store/storedValues.ts";
import type { Version } from "../store/version.ts";
import type { AnyService } from "./anyService.ts";
import type { Change, Changed, Reached } from "./changeTypes.ts";
import { type Fields, idIn, placeOf, readRow } from "./tables.ts";

export type StoreAt = { readonly store: Store; readonly at: Moment };

/** Versions read in one go, including those of other services. Large ones count for more. */
const versionsAtOnce = 1_000;
const weightOf = (version: Version): number => 1 + valueBytesOf(version) / 4_096;

/**
 * @param since null if the copy is empty
 * @returns null if the changes after `since` are compacted: the copy has to start again from empty
 * @throws Error naming the key of a row that its schema refuses
 */
export function changesOf(
  definition: AnyService,
  storeAt: StoreAt,
  since: Reached | null,
): Changed<Fields> | null {
  const tables = Object.entries(definition.fields)
    .filter(([, { kind }]) => kind === "table")
    .map(([table, field]) => ({ table, field, place: placeOf(definition.name, table, field) }))
    .sort((one, other) => (one.place < other.place ? -1 : 1));
  const { data, compacted } = storeAt.at;
  const from = since ?? { revision: data, key: tables[0]?.place };
  if (from.key === undefined && from.revision + 1 < compacted) return null;
  const { versions, reached, isNewest } =
    from.key === undefined
      ? newest(versionsAfter(storeAt, from.revision, versionsAtOnce))
      : page(storeAt, tables, { ...from, key: from.key });
  const changes = versions.flatMap((version) => {
    const { key } = version;
    const owner = tables.find(({ place }) => key.startsWith(place));
    const id = owner === undefined ? null : idIn(owner.place, key);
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
 * @param most exceeded only if a single revision has more
 * @returns `upTo`: complete up to this revision; `since` itself if this member is behind it
 */
export function versionsAfter({ store, at }: StoreAt, since: number, most: number) {
  const versions: Version[] = [];
  let upTo = since;
  let weight = 0;
  for (const version of changesAfter(store.data, since)) {
    const { modRevision } = version;
    const isNext = modRevision !== upTo;
    if (modRevision > at.data) break;
    if (isNext && weight >= most) return { versions, upTo, isNewest: false };
    versions.push(version);
    weight += weightOf(version);
    upTo = modRevision;
  }
  return { versions, upTo: Math.max(since, at.data), isNewest: true };
}

function newest({ versions, upTo, isNewest }: ReturnType<typeof versionsAfter>) {
  const byKey = new Map(versions.map((version) => [version.key, version]));
  return { versions: [...byKey.values()], reached: { revision: upTo }, isNewest };
}

/** Reads one page of rows. Rows that change between two pages come again, with the changes after `revision`. */
function page(
  { store, at }: StoreAt,
  tables: readonly { readonly place: Bytes }[],
  { revision, key: from }: Required<Reached>,
) {
  const versions: Version[] = [];
  let next: Bytes | null = null;
  let weight = 0;
  for (const { place } of tables) {
    const interval = startingWith(place);
    if (interval.to !== null && interval.to <= from) continue;
    const rest = { ...interval, from: from > place ? from : place };
    visitKeys(store.data, rest, at.data, (version) => {
      if (weight >= versionsAtOnce) next = version.key;
      else versions.push(version);
      weight += weightOf(version);
      return next === null;
    });
    if (next !== null) break;
  }
  const reached = next === null ? { revision } : { revision, key: next };
  return { versions, reached, isNewest: false };
}
