/** How a table declares its indexes, and how a service reads them. */
import type { IndexValue } from "./indexKeys.ts";
import type { Page, PageOptions, Range } from "./pages.ts";

/** The fields by which the rows are sorted. Rows with equal values are in the order of their ids. */
export type IndexDeclaration<Name extends string = string> =
  | readonly Name[]
  | {
      readonly fields: readonly Name[];
      /** `set` refuses with 409 `index.duplicate` if another row has the same values, unless one of them is null or absent. */
      readonly unique?: boolean;
      /** With 1, each owner has an index of its own, which is read as `under(owner).by`. With 2, it takes two `under`. */
      readonly under?: number;
    };
export type IndexDeclarations<Name extends string = string> = Readonly<
  Record<string, IndexDeclaration<Name>>
>;

/** The names of a row's fields that an index can hold. */
export type IndexableName<Row> = Row extends object
  ? { [Name in keyof Row & string]: Row[Name] extends IndexValue ? Name : never }[keyof Row &
      string]
  : never;

export type Indexes<Row, Declared> = {
  readonly [Name in keyof Declared]: Index<
    Row,
    ListValues<
      Row,
      Declared[Name] extends { readonly fields: infer Names } ? Names : Declared[Name]
    >
  >;
};

type ListValues<Row, Names> = { -readonly [Nth in keyof Names]: ReadField<Row, Names[Nth]> };
type ReadField<Row, Name> = Row extends unknown
  ? Name extends keyof Row
    ? Row[Name]
    : undefined
  : never;

/** `equal` has the values of the index's first fields. `from` and `to` limit the field after them. */
export type IndexRange<Values, Equal extends unknown[] = []> = Values extends [
  infer Next,
  ...infer Rest,
]
  ?
      | ((Equal extends []
          ? { readonly equal?: readonly [] }
          : { readonly equal: Readonly<Equal> }) &
          Range<Next>)
      | IndexRange<Rest, [...Equal, Next]>
  : { readonly equal: Readonly<Equal> } & Range<never>;

/** While a member builds an index, reading it refuses with 503 `index.building`. */
export type Index<Row, Values> = {
  page(options?: IndexRange<Values> & PageOptions): Page<Row>;
  /** Rows may be written during the iteration. A row that moves further along the index is visited again. */
  entries(range?: IndexRange<Values>): IterableIterator<[id: string, row: Row]>;
  /** The first row with these values. A unique index refuses with 409 `index.duplicate` if it has several. */
  find(...values: Values extends unknown[] ? Values : never): Page<Row>["rows"][number] | undefined;
};
