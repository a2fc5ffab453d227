/**
 * Decides which table a watch has selected. A stream sends every change of that table, so a handler must return the table
 * itself, or its `under(owner)`. A copy with fewer rows would hide the other rows from the first event, and not from the
 * later ones.
 */
import { type Bytes, enclose, type Interval } from "../store/bytes.ts";
import type { AnyService, Call } from "./anyService.ts";
import { type Field, fieldKey, type Rows, type TableRows, toOwnerPrefix } from "./tables.ts";

/** The rows that a handler has selected, and what that choice depends on. */
export type Selection = {
  /** The prefix of the rows' keys. */
  readonly keyPrefix: Bytes;
  readonly field: Field;
  /** Whether these are an owner's rows, and not a whole table. */
  readonly isOwned: boolean;
  readonly isChangesOnly: boolean;
  /** Covers the keys that were read to allow the call and to select the rows. */
  readonly reads: readonly Interval[];
  /** Whether the handler has used the time, the chain or the read point. */
  readonly readsOutsideStore: boolean;
};

export type WatchedTable = {
  readonly selection: Selection;
  /** The rows that a client gets first. */
  readonly rows: Iterable<[id: string, row: unknown]>;
};

type Part = Pick<Selection, "keyPrefix" | "field" | "isOwned">;

/** More intervals than this are merged into one, because each stream keeps them in memory. */
const readsMax = 16;
const namesOutsideStore: readonly PropertyKey[] = ["now", "chain", "seen"];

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
 * @param context has the service's fields, by their names
 * @param reads is filled while the handler reads them
 * @throws Error unless the handler returns one of them that is a table, or an owner's part of it
 */
export function selectWatchedTable(
  definition: AnyService,
  { route }: Call,
  { context, reads }: { readonly context: object; readonly reads: readonly Interval[] },
  runHandler: (context: object) => unknown,
): WatchedTable {
  const offered = new Map<unknown, Part & Pick<WatchedTable, "rows">>();
  function offer(rows: TableRows<unknown>, part: Part): TableRows<unknown> {
    const { under } = rows;
    rows.under = (owner) =>
      offer(under(owner), {
        ...part,
        keyPrefix: toOwnerPrefix(part.keyPrefix, owner),
        isOwned: true,
      });
    offered.set(rows, { ...part, rows: rows.entries() });
    // A handler must not narrow a table by replacing its functions either.
    return Object.freeze(rows);
  }
  for (const [name, field] of Object.entries(definition.fields)) {
    if (field.kind !== "table") continue;
    const keyPrefix = fieldKey(definition.name, name, field);
    offer(Reflect.get(context, name), { keyPrefix, field, isOwned: false });
  }
  let readsOutsideStore = false;
  const observed = new Proxy(context, {
    get(target, name) {
      readsOutsideStore ||= namesOutsideStore.includes(name);
      return Reflect.get(target, name);
    },
  });
  const result = runHandler(observed);
  const isChangesOnly = result instanceof ChangesOnly;
  const selected = offered.get(isChangesOnly ? result.table : result);
  if (selected !== undefined) {
    const { rows, ...part } = selected;
    const merged = reads.length > readsMax ? [reads.reduce(enclose)] : [...reads];
    const selection = { ...part, isChangesOnly, reads: merged, readsOutsideStore };
    return { selection, rows: isChangesOnly ? [] : rows };
  }
  throw new Error(
    `${definition.name}: the watch ${route} returned no table: return one of the service's tables or its under(owner) as it is, or declare the route with .query`,
  );
}
