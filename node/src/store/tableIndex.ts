/**
 * The entries of one table's indexes (framework/indexes.ts), in this member's memory.
 *
 * Like meters, they are derived from the newest rows and never stored. So no rollback, snapshot, restore or leader with
 * other code can leave them stale, and no file, log entry or backup has them. The price is that each boot builds them.
 *
 * A write only notes its key, because the entries come from the service's code. `updateIndex` computes them later.
 */
import { type Bytes, hasPrefix, keyAfter, prefixInterval } from "./bytes.ts";
import { type Keyspace, readKeyPage, versionAt } from "./keyspace.ts";
import { followKeys } from "./meters.ts";
import { emptyRuns, find, insert, remove, type SortedRuns } from "./sortedRuns.ts";
import { valueSize } from "./storedValues.ts";
import type { Version } from "./version.ts";

export type IndexEntry = { readonly key: Bytes; readonly rowKey: Bytes };

export type TableIndex = {
  readonly keyPrefix: Bytes;
  /** Identifies the code that computes the entries. */
  readonly declaration: object;
  readonly indexCount: number;
  /** The memory that the entries of all rows need, whether or not they are built yet. */
  neededBytes: number;
  /** While this is set, the entries are not built. */
  isOversized: boolean;
  /** The bytes with which the entries count in the memory quota. */
  readonly bytes: number;
  /** Grows whenever a row changes. */
  changeCount: number;
  built: Built;
};

type Built = {
  readonly entries: SortedRuns<IndexEntry>;
  readonly rows: SortedRuns<{ readonly key: Bytes; readonly entries: readonly IndexEntry[] }>;
  /** The rows from this key on have no entries yet; null once the build has passed the last row. */
  unbuiltFrom: Bytes | null;
  /** The rows before `unbuiltFrom` that have changed since their entries were computed. */
  readonly changedKeys: Set<Bytes>;
  /** The rows for which the service's code has thrown. They have no entries. */
  readonly unreadableKeys: Set<Bytes>;
  /** Stays set if a deadline has terminated the code in the middle of a change. */
  isChanging: boolean;
};

/** Only this many bytes of a text decide its place in an index. */
export const indexedTextBytesMax = 512;
/** Approximate memory for an entry, without its key. */
const entryBytes = 128;
/** A round takes a few milliseconds. */
const roundMax = { rows: 200, bytes: 131_072 } as const;
/** After a restore or a drop, all rows have changed. This is more than one log entry can write. */
const changedKeysMax = 200_000;
const newest = Number.POSITIVE_INFINITY;

export function createTableIndex(
  data: Keyspace,
  declared: Pick<TableIndex, "keyPrefix" | "declaration" | "indexCount">,
): TableIndex {
  const { keyPrefix } = declared;
  const index: TableIndex = {
    ...declared,
    neededBytes: 0,
    isOversized: false,
    get bytes() {
      return this.isOversized ? 0 : this.neededBytes;
    },
    changeCount: 0,
    built: beginBuild(keyPrefix),
  };
  followKeys(data, prefixInterval(keyPrefix), (version, sign) => {
    const { unbuiltFrom, changedKeys } = index.built;
    index.neededBytes += sign * weighEntries(index, version.key, valueSize(version));
    index.changeCount += 1;
    if (unbuiltFrom === null || version.key < unbuiltFrom) changedKeys.add(version.key);
    if (changedKeys.size > changedKeysMax) index.built = beginBuild(keyPrefix);
  });
  return index;
}

/** Frees the entries if they do not fit. @param spareBytes how much more the indexes of the table's owner may take */
export function fitIndex(index: TableIndex, spareBytes: number): void {
  const isOversized = index.neededBytes - index.bytes > spareBytes;
  if (isOversized && !index.isOversized) index.built = beginBuild(index.keyPrefix);
  index.isOversized = isOversized;
}

function beginBuild(keyPrefix: Bytes): Built {
  return {
    entries: emptyRuns(),
    rows: emptyRuns(),
    unbuiltFrom: keyPrefix,
    changedKeys: new Set(),
    unreadableKeys: new Set(),
    isChanging: false,
  };
}

/** An estimate from the row's size, so that the quota needs none of the service's code. */
function weighEntries({ indexCount }: TableIndex, key: Bytes, valueBytes: number): number {
  return indexCount * (entryBytes + key.length + Math.min(valueBytes, indexedTextBytesMax));
}

/** The bytes that the index entries of a row with this key add to the quota. */
export function measureEntries(
  indexes: readonly TableIndex[],
  key: Bytes,
  valueBytes: number,
): number {
  let bytes = 0;
  for (const index of indexes)
    if (hasPrefix(key, index.keyPrefix)) bytes += weighEntries(index, key, valueBytes);
  return bytes;
}

export function isUpToDate({ built }: TableIndex): boolean {
  return built.unbuiltFrom === null && built.changedKeys.size === 0 && !built.isChanging;
}

/**
 * Computes the entries of some rows: first of those that have changed, and then of those that have none yet.
 *
 * @param listEntries returns null for a row that it cannot read
 * @throws ValueUnavailableError
 */
export function updateIndex(
  data: Keyspace,
  index: TableIndex,
  listEntries: (key: Bytes, stored: Bytes) => readonly IndexEntry[] | null,
): void {
  if (index.built.isChanging) index.built = beginBuild(index.keyPrefix);
  const { built } = index;
  const used = { rows: 0, bytes: 0 };

  /** @returns whether the round goes on */
  function update(key: Bytes, version: Version | null): boolean {
    const stored = version?.value ?? null;
    replaceEntries(built, key, stored === null ? [] : listEntries(key, stored));
    used.rows += 1;
    used.bytes += stored?.length ?? 0;
    return used.rows < roundMax.rows && used.bytes < roundMax.bytes;
  }

  for (const key of built.changedKeys) if (!update(key, versionAt(data, key, newest))) return;
  if (built.unbuiltFrom === null) return;
  const unbuilt = { ...prefixInterval(index.keyPrefix), from: built.unbuiltFrom };
  const { versions, rest } = readKeyPage(data, unbuilt, newest, roundMax.rows);
  for (const version of versions) {
    // If the next line fails, the row is computed again like any changed one.
    built.changedKeys.add(version.key);
    built.unbuiltFrom = keyAfter(version.key);
    if (!update(version.key, version)) return;
  }
  built.unbuiltFrom = rest?.from ?? null;
}

function replaceEntries(built: Built, key: Bytes, entries: readonly IndexEntry[] | null): void {
  built.isChanging = true;
  for (const former of find(built.rows, key)?.entries ?? []) remove(built.entries, former.key);
  for (const entry of entries ?? []) insert(built.entries, entry);
  if (entries === null || entries.length === 0) remove(built.rows, key);
  // A list that was built item by item has spare room, which would take as much memory as the rest.
  else insert(built.rows, { key, entries: entries.slice() });
  if (entries === null) built.unreadableKeys.add(key);
  else built.unreadableKeys.delete(key);
  built.changedKeys.delete(key);
  built.isChanging = false;
}
