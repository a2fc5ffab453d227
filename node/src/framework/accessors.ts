/** The objects through which a service's code reads and writes its tables and values. */
import { type Bytes, type Interval, keyAfter, prefixInterval } from "../store/bytes.ts";
import { requireKnownOptions } from "./knownOptions.ts";
import { type List, pageOptionNames, parseOrder, type Range, readPage } from "./pages.ts";
import { readRow, writeRow } from "./storedRows.ts";
import {
  type Cells,
  type Field,
  type KeyValue,
  parseRowId,
  toOwnerPrefix,
  toRowKey,
  type WritableCells,
  type WritableSingle,
  type WritableTableRows,
} from "./tables.ts";

const rowsPerPage = 256;
const noIndexes = Object.freeze({});

/** @param bindIndexes returns the indexes of the rows below a prefix */
export function createTableAccessor(
  keyPrefix: Bytes,
  field: Field,
  cells: WritableCells,
  bindIndexes?: (keyPrefix: Bytes) => object,
): WritableTableRows<unknown> {
  const rowKey = (id: string): Bytes => toRowKey(keyPrefix, id);
  return {
    get(id) {
      const stored = cells.get(rowKey(id));
      return stored === null ? undefined : readRow(field, rowKey(id), stored);
    },
    has: (id) => cells.get(rowKey(id)) !== null,
    *entries(prefix = "", after = undefined) {
      const interval = prefixInterval(rowKey(prefix));
      const isSkipping = after !== undefined && rowKey(after) >= interval.from;
      const from = isSkipping ? keyAfter(rowKey(after)) : interval.from;
      for (const { key, value: stored } of readPages(cells, { ...interval, from })) {
        yield [parseRowId(keyPrefix, key) ?? key, readRow(field, key, stored)];
      }
    },
    get size() {
      let count = 0;
      for (const _ of readPages(cells, prefixInterval(keyPrefix))) count += 1;
      return count;
    },
    set: (id, row) => cells.put(rowKey(id), writeRow(field, rowKey(id), row)),
    delete: (id) => cells.delete(rowKey(id)),
    under: (owner) =>
      createTableAccessor(toOwnerPrefix(keyPrefix, owner), field, cells, bindIndexes),
    page(options = {}) {
      requireKnownOptions("a table's page", options, pageOptionNames);
      const list = listById(keyPrefix, field, cells, options);
      return readPage(list, options, cells.store.readCursorSecret);
    },
    by: bindIndexes?.(keyPrefix) ?? noIndexes,
  };
}

function listById(prefix: Bytes, field: Field, cells: Cells, range: Range<string>): List {
  const { from = "", to } = range;
  const end = to === undefined ? prefixInterval(prefix).to : toRowKey(prefix, to);
  const order = parseOrder(range);
  return {
    name: prefix,
    prefix,
    keys: { from: toRowKey(prefix, from), to: end },
    order,
    findFirst(keys) {
      const found = cells.findFirst(keys, order);
      if (found === null) return null;
      const { key, value: stored } = found;
      return { key, id: parseRowId(prefix, key) ?? key, row: readRow(field, key, stored) };
    },
  };
}

/** Reads page by page. Rows may be written between two pages. */
function* readPages(cells: Cells, interval: Interval): Generator<KeyValue, void> {
  for (let { from } = interval; ;) {
    const page = cells.page({ ...interval, from }, rowsPerPage);
    yield* page;
    const last = page.at(-1);
    if (last === undefined || page.length < rowsPerPage) return;
    from = keyAfter(last.key);
  }
}

export function createValueAccessor(
  keyPrefix: Bytes,
  field: Field,
  cells: WritableCells,
): WritableSingle<unknown> {
  return {
    get() {
      const stored = cells.get(keyPrefix);
      return stored === null ? undefined : readRow(field, keyPrefix, stored);
    },
    set: (content) => cells.put(keyPrefix, writeRow(field, keyPrefix, content)),
    delete: () => cells.delete(keyPrefix),
  };
}
