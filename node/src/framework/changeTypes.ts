import type { Bytes } from "../store/bytes.ts";
import type { Fields, Table } from "./tables.ts";

/** A batch of changes. Each changed row appears at most once, in its latest version. */
export type Changed<Tables extends Fields> = {
  readonly changes: readonly Change<Tables>[];
  /** The copy's cursor after this batch. */
  readonly reached: ChangeCursor;
  /**
   * Whether the copy has caught up. If false, query again immediately, even if `changes` is empty: the batch may have
   * contained only writes to other keys.
   */
  readonly isNewest: boolean;
};

/** The position up to which a copy is synchronized. It is stored with the copy. */
export type ChangeCursor = {
  /** The copy has every change up to this revision. */
  readonly revision: number;
  /** The next key to read. Set only until the initial scan of all rows is complete. */
  readonly key?: Bytes;
};

/** `row` is null if it was deleted. */
export type Change<Tables extends Fields> = {
  [Name in keyof Tables & string]: Tables[Name] extends Table<infer Row>
    ? { readonly table: Name; readonly id: string; readonly row: Row | null }
    : never;
}[keyof Tables & string];
