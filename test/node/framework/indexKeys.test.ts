import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeIndexValue } from "../../../node/src/framework/indexKeys.ts";
import { seed } from "../../support/seed.ts";
import { compareValues, indexValue } from "./indexValues.ts";

test("the keys of several values sort like the values", async () => {
  const pair = fc.tuple(indexValue, indexValue);
  const property = fc.property(pair, pair, (left, right) => {
    const [first = "", second = ""] = [left, right].map((each) =>
      each.map(encodeIndexValue).join(""),
    );
    expect(Number(first > second) - Number(first < second)).toBe(compareValues(left, right));
  });
  await fc.assert(property, { seed, numRuns: 1_000 });
});

test("long texts have short keys, which are equal only for equal texts", () => {
  const head = "é".repeat(256);
  const keys = [head, `${head}\ud800`, `${head}\ud801`, head.repeat(100)].map(encodeIndexValue);
  expect(new Set(keys).size).toBe(4);
  for (const key of keys) {
    expect(key.length).toBeLessThan(600);
    expect(key >= encodeIndexValue(head) && key < encodeIndexValue("ê")).toBe(true);
  }
});

test.each([[Number.NaN], [{}], [[1]], [1n]])("%o has no key", (value) => {
  expect(() => encodeIndexValue(value)).toThrow("an index cannot hold");
});
