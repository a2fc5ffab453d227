/**
 * Reads a table's indexes, and enforces the unique ones.
 *
 * The member's entries (store/tableIndex.ts) describe the newest rows. A query reads an earlier revision, and a command
 * also sees its own writes. So each call adds entries of its own for the rows that differ. An entry only names a
 * candidate: it counts if the row, as the call sees it, still has that entry.
 *
 * An entry's key is the number of its index, the owner's part of the id, the values (indexKeys.ts), and the id.
 */
import { type Bytes, hasPrefix, type Interval, prefixInterval, toBytes } from "../store/bytes.ts";
import { findFirst, keysBeyond, type Order } from "../store/findFirst.ts";
import { changesAfter } from "../store/keyspace.ts";
import { emptyRuns, insert } from "../store/sortedRuns.ts";
import type { Steps } from "../store/steps.ts";
import type { Store } from "../store/store.ts";
import {
  createTableIndex,
  fitIndex,
  type IndexEntry,
  indexedTextBytesMax,
  isUpToDate,
  type TableIndex,
  updateIndex,
} from "../store/tableIndex.ts";
import type { Version } from "../store/version.ts";
import { createTableAccessor } from "./accessors.ts";
import { listPaths } from "./declaredFields.ts";
import { encodeIndexValue } from "./indexKeys.ts";
import type { Index } from "./indexTypes.ts";
import { requireKnownOptions } from "./knownOptions.ts";
import {
  type List,
  type ListedRow,
  pageOptionNames,
  parseOrder,
  type Range,
  readPage,
  walkList,
} from "./pages.ts";
import { refuse, TemporaryRefusal } from "./refusal.ts";
import { readRow } from "./storedRows.ts";
import { type Field, parseRowId, type WritableCells } from "./tables.ts";

type Definition = {
  readonly name: string;
  /** The first byte of its entries' keys. */
  readonly tag: string;
  readonly fields: readonly string[];
  readonly unique: boolean;
  readonly under: number;
};

export type LocatedField = {
  readonly name: string;
  readonly keyPrefix: Bytes;
  readonly field: Field;
  readonly definitions: readonly Definition[];
};

export function defineIndexes({ options }: Field): readonly Definition[] {
  return Object.entries(options.indexes ?? {}).map(([name, declared], position) => {
    const given = "length" in declared ? { fields: declared } : declared;
    requireKnownOptions(`the index ${name}`, given, ["fields", "unique", "under"]);
    const { fields, unique = false, under = 0 } = given;
    return { name, tag: String.fromCharCode(position), fields, unique, under };
  });
}

const indexCountMax = 16;

/** @throws Error */
export function requireValidIndexes(description: string, field: Field): void {
  const definitions = defineIndexes(field);
  if (definitions.length === 0) return;
  if (definitions.length > indexCountMax)
    throw new Error(`${description}: expected at most ${indexCountMax} indexes`);
  // The options of a union are numbered.
  const paths = listPaths(field.schema).map((path) => path.replace(/^(\/\d+)+(?=\/)/, ""));
  for (const { name, fields, under } of definitions) {
    const isDeclared = (each: string) => paths.includes(`/${encodeURIComponent(each)}`);
    if (!Array.isArray(fields) || fields.length === 0 || !fields.every(isDeclared))
      throw new Error(
        `${description}: the index ${name} has ${JSON.stringify(fields)}: expected a list of fields that the table's schema declares`,
      );
    if (!Number.isInteger(under) || under < 0)
      throw new Error(`${description}: the index ${name}: expected under to be a number of owners`);
  }
}

/** From the first call on, the table's entries count in this store's quota, while they fit into their owner's share. */
export function openIndex(store: Store, { keyPrefix, field, definitions }: LocatedField) {
  const { indexes: declaration = {} } = field.options;
  const isOwn = (each: TableIndex) =>
    each.keyPrefix === keyPrefix && each.declaration === declaration;
  let index = store.tableIndexes.find(isOwn);
  if (index === undefined) {
    const indexCount = definitions.length;
    index = createTableIndex(store.data, { keyPrefix, declaration, indexCount });
    store.tableIndexes.push(index);
  }
  fitIndex(index, store.measureIndexRoom(store, keyPrefix));
  return index;
}

/** Each step is one round, and runs the service's code. */
export function* updateInSteps(store: Store, table: LocatedField): Steps<void> {
  const index = openIndex(store, table);
  function tryListEntries(key: Bytes, stored: Bytes) {
    try {
      return listEntries(table, key, stored);
    } catch {
      // Readers of the index read the row again, and get the error.
      return null;
    }
  }
  while (!isUpToDate(index) && !index.isOversized)
    yield void updateIndex(store.data, index, tryListEntries);
}

function listEntries(table: LocatedField, rowKey: Bytes, stored: Bytes): readonly IndexEntry[] {
  const row = readRow(table.field, rowKey, stored);
  const id = rowKey.slice(table.keyPrefix.length);
  return table.definitions.flatMap((definition) => {
    const head = encodeHead(definition, id, listValues(definition, row));
    // The copy is one flat string, which does not keep its parts in memory.
    const key = head && toBytes(Buffer.from(head + id, "latin1").toString("latin1"));
    return key ? { key, rowKey } : [];
  });
}

function listValues({ fields }: Definition, row: unknown): readonly unknown[] {
  return fields.map((name) => (Object.hasOwn(Object(row), name) ? Object(row)[name] : undefined));
}

/** An entry's key without the id. @returns null if the id has too few owners for this index */
function encodeHead({ tag, under }: Definition, id: string, values: readonly unknown[]) {
  const parts = id.split("/", under + 1);
  if (parts.length <= under) return null;
  return toBytes(
    `${tag}${parts.slice(0, under).join("/")}/${values.map(encodeIndexValue).join("")}`,
  );
}

/** Whether only one row may have these values. */
function isUnique({ unique, fields }: Definition, values: readonly unknown[]): boolean {
  return unique && fields.every((_, position) => values[position] != null);
}

/** It names neither the values nor the other row, because the caller may have no right to them. */
function refuseDuplicate({ name: table }: LocatedField, { name, fields }: Definition): never {
  const detail = `another row of ${table} has the same ${fields.join(" and ")}`;
  return refuse(409, "index.duplicate", { detail, table, index: name });
}

function createUnbuiltRefusal({ name }: LocatedField, { isOversized }: TableIndex) {
  if (isOversized) {
    const detail = `the indexes of ${name} do not fit into the service's share: delete rows, or ask root to raise the share`;
    return new TemporaryRefusal(503, "index.oversized", { detail });
  }
  const detail = `this member is still building the indexes of ${name}: try again shortly`;
  return new TemporaryRefusal(503, "index.building", { detail });
}

/** How many rounds a call may run itself. Small tables need no more, and a build goes on in the background. */
const roundsMax = { building: 5, changed: 50 } as const;

/** The indexes of a table as one call sees them. */
function createView(table: LocatedField, cells: WritableCells) {
  const { store, revision } = cells;
  const index = openIndex(store, table);
  const ownEntries = emptyRuns<IndexEntry>();
  const addedVersions = new Set<Version>();
  let seenChangeCount = -1;

  function add(key: Bytes, stored: Bytes | null): void {
    if (stored !== null)
      for (const each of listEntries(table, key, stored)) insert(ownEntries, each);
  }

  /** Rows change between the steps of a long query. */
  function refresh(): void {
    if (seenChangeCount === index.changeCount && isUpToDate(index)) return;
    cells.noteRead?.(prefixInterval(table.keyPrefix));
    const state = index.built.unbuiltFrom === null ? "changed" : "building";
    updateInSteps(store, table).take(roundsMax[state]).toArray();
    if (!isUpToDate(index)) {
      const refusal = createUnbuiltRefusal(table, index);
      // A command that catches the refusal of a duplicate must not take this one for it.
      cells.abort?.(refusal);
      throw refusal;
    }
    for (const key of index.built.unreadableKeys) add(key, cells.get(key));
    for (const { key, previous } of changesAfter(store.data, revision)) {
      if (previous === null || previous.modRevision > revision) continue;
      if (!hasPrefix(key, table.keyPrefix) || addedVersions.has(previous)) continue;
      add(key, previous.value);
      addedVersions.add(previous);
    }
    seenChangeCount = index.changeCount;
  }

  /** @returns the entry's row, unless the row is gone or has other values */
  function readEntry(definition: Definition, { key, rowKey }: IndexEntry) {
    const stored = cells.get(rowKey);
    if (stored === null) return null;
    const row = readRow(table.field, rowKey, stored);
    const id = rowKey.slice(table.keyPrefix.length);
    const head = encodeHead(definition, id, listValues(definition, row));
    return head !== null && head + id === key ? { row } : null;
  }

  function findRow(definition: Definition, keys: Interval, order: Order) {
    refresh();
    for (let rest = keys; ;) {
      const entry = findFirst([index.built.entries, ownEntries], rest, order);
      if (entry === null) return null;
      const read = readEntry(definition, entry);
      if (read !== null) return { ...entry, row: read.row };
      rest = keysBeyond(rest, entry.key, order);
    }
  }

  /** A row may keep values that it already shares with another one, from before the index was unique. */
  function requireUnique(definition: Definition, rowKey: Bytes, stored: Bytes): void {
    const values = listValues(definition, readRow(table.field, rowKey, stored));
    const id = rowKey.slice(table.keyPrefix.length);
    const head = isUnique(definition, values) ? encodeHead(definition, id, values) : null;
    if (head === null || readEntry(definition, { key: toBytes(head + id), rowKey })) return;
    if (findRow(definition, prefixInterval(head), "asc") !== null)
      refuseDuplicate(table, definition);
  }

  function put(key: Bytes, stored: Bytes): void {
    for (const each of table.definitions) if (each.unique) requireUnique(each, key, stored);
    add(key, stored);
    cells.put(key, stored);
  }

  return { table, store, findRow, put };
}

export function createIndexedAccessor(table: LocatedField, cells: WritableCells): object {
  const view = createView(table, cells);
  const bindIndexes = (ownerPrefix: Bytes) =>
    Object.fromEntries(
      table.definitions.map((each) => [each.name, bindIndex(view, each, ownerPrefix)]),
    );
  return createTableAccessor(
    table.keyPrefix,
    table.field,
    { ...cells, put: view.put },
    bindIndexes,
  );
}

type AnyRange = Range<unknown> & { readonly equal?: readonly unknown[] };

function bindIndex(
  { table, store, findRow }: ReturnType<typeof createView>,
  definition: Definition,
  ownerPrefix: Bytes,
): Index<unknown, never> {
  const { name, fields, under } = definition;

  function select(range: AnyRange): List {
    requireKnownOptions(`a read of the index ${name}`, range, ["equal", ...pageOptionNames]);
    const { equal = [], from, to } = range;
    const owners = ownerPrefix.slice(table.keyPrefix.length);
    const depth = owners.split("/").length - 1;
    if (depth !== under)
      throw new Error(
        `the index ${name} of ${table.name} is read under ${depth} owners, but declared under ${under}: expected an index with { fields, under: ${depth} }`,
      );
    const boundCount = from === undefined && to === undefined ? 0 : 1;
    if (!Array.isArray(equal) || equal.length + boundCount > fields.length)
      throw new Error(
        `the index ${name} of ${table.name} has the fields ${fields.join(", ")}: expected a list of the first ones' values in equal, and from and to for the next one`,
      );
    // Longer texts are ordered by their hashes, so such a range would lose rows.
    if ([from, to].some((each) => Buffer.byteLength(String(each)) > indexedTextBytesMax))
      refuse(400, "request.invalid", {
        detail: `from and to: expected at most ${indexedTextBytesMax} bytes`,
      });
    const encode = (...bound: unknown[]) =>
      encodeHead(definition, owners, [...equal, ...bound]) ?? ownerPrefix;
    const all = prefixInterval(encode());
    const order = parseOrder(range);
    return {
      name: JSON.stringify([table.keyPrefix, fields, all.from.slice(definition.tag.length)]),
      prefix: all.from,
      keys: {
        from: from === undefined ? all.from : encode(from),
        to: to === undefined ? all.to : encode(to),
      },
      order,
      findFirst(keys): ListedRow | null {
        const found = findRow(definition, keys, order);
        return found && { ...found, id: parseRowId(ownerPrefix, found.rowKey) ?? found.rowKey };
      },
    };
  }

  return {
    page: (options = {} as never) => readPage(select(options), options, store.readCursorSecret),
    entries: (range = {} as never) => walkList(select(range)).map(({ id, row }) => [id, row]),
    find(...equal: unknown[]) {
      const [found, other] = walkList(select({ equal })).take(isUnique(definition, equal) ? 2 : 1);
      if (other !== undefined) refuseDuplicate(table, definition);
      return found && { id: found.id, row: found.row };
    },
  };
}
