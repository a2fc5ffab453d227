/**
 * Decides which table a watch has selected. A stream sends every change of that table, so a handler must return the table
 * itself, or its `under(owner)`. A copy with fewer rows would hide the other rows from the first event, and not from the
 * later ones.
 */
import type { Bytes } from "../store/bytes.ts";
import type { AnyService, Call } from "./anyService.ts";
import { type Field, fieldKey, type Rows, type TableRows, toOwnerPrefix } from "./tables.ts";

export type WatchedTable = {
  /** The prefix of the table's keys. */
  readonly keyPrefix: Bytes;
  readonly field: Field;
  /** The rows that a client gets first. */
  readonly rows: Iterable<[id: string, row: unknown]>;
};

class ChangesOnly {
  readonly table: unknown;

  constructor(table: unknown) {
    this.table = table;
  }
}

/** For a built-in watch that needs only future changes, so that the existing rows are not sent first. */
export function changesOnly<Row>(table: Rows<Row>): Rows<Row> {
  return new ChangesOnly(table) as unknown as Rows<Row>;
}

/**
 * @param tables the service's fields, by their names
 * @param runHandler calls the watch's handler with those
 * @throws Error unless the handler returns one of them that is a table, or an owner's part of it
 */
export function selectWatchedTable(
  definition: AnyService,
  { route }: Call,
  tables: object,
  runHandler: () => unknown,
): WatchedTable {
  const offered = new Map<unknown, WatchedTable>();
  function offer(rows: TableRows<unknown>, keyPrefix: Bytes, field: Field): TableRows<unknown> {
    const { under } = rows;
    rows.under = (owner) => offer(under(owner), toOwnerPrefix(keyPrefix, owner), field);
    offered.set(rows, { keyPrefix, field, rows: rows.entries() });
    // A handler must not narrow a table by replacing its functions either.
    return Object.freeze(rows);
  }
  for (const [name, rows] of Object.entries(tables)) {
    const field = definition.fields[name];
    if (field?.kind === "table") offer(rows, fieldKey(definition.name, name, field), field);
  }
  const result = runHandler();
  const isChangesOnly = result instanceof ChangesOnly;
  const selected = offered.get(isChangesOnly ? result.table : result);
  if (selected !== undefined) return isChangesOnly ? { ...selected, rows: [] } : selected;
  throw new Error(
    `${definition.name}: the watch ${route} returned no table: return one of the service's tables or its under(owner) as it is, or declare the route with .query`,
  );
}
