import type { Bytes } from "../store/bytes.ts";
import type { Fields, Table } from "./tables.ts";

/** The latest version of each changed row, at most once. */
export type Changed<Of extends Fields> = {
  readonly changes: readonly Change<Of>[];
  readonly reached: ChangeCursor;
  /**
   * Whether there are no more changes. If false, query again at once, even if `changes` is empty: others write as well.
   */
  readonly isNewest: boolean;
};

/** How far a copy has come. It is stored with the copy. */
export type ChangeCursor = {
  /** The copy has every change up to this revision. */
  readonly revision: number;
  /** The next key to read, while there are rows that the copy has never had. */
  readonly key?: Bytes;
};

/** `row` is null if it was deleted. */
export type Change<Of extends Fields> = {
  [Name in keyof Of & string]: Of[Name] extends Table<infer Row>
    ? { readonly table: Name; readonly id: string; readonly row: Row | null }
    : never;
}[keyof Of & string];
