/** Values for indexes, and their order as the manual states it. */
import * as fc from "fast-check";

const characters = ["\0", "\x01", "\x02", "/", "a", "é", "\ud7ff", "\ud83d", "\ude00", "\uffff"];

export const indexValue = fc.oneof(
  fc.constantFrom(undefined, null, false, true),
  fc.constantFrom(0, -0, 1, -1, 9, 10, Number.MIN_VALUE, -Number.MAX_VALUE),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.string({ unit: fc.constantFrom(...characters), maxLength: 3 }),
);

function toNumbers(value: unknown): readonly number[] {
  if (typeof value === "string")
    return [4, ...Array.from(value, (each) => each.codePointAt(0) ?? 0)];
  if (value == null) return [value === null ? 1 : 0];
  return [typeof value === "boolean" ? 2 : 3, Number(value)];
}

function compareLists<Item>(
  left: readonly Item[],
  right: readonly Item[],
  compare: (left: Item, right: Item) => number,
): number {
  const results = left.slice(0, right.length).map((each, nth) => compare(each, right[nth] as Item));
  return results.find((result) => result !== 0) ?? Math.sign(left.length - right.length);
}

export function compareValues(left: readonly unknown[], right: readonly unknown[]): number {
  return compareLists(left.map(toNumbers), right.map(toNumbers), (first, second) =>
    compareLists(first, second, (a, b) => Math.sign(a - b)),
  );
}
