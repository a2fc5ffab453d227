/** What the console says about workers. */
import { expect, test } from "vitest";

// A page's module, for which the compiler has no types.
const page = "../../../node/src/console/market.js";
const { onTimeSummary } = (await import(page)) as {
  onTimeSummary(
    promises: object,
    capacity: { readonly usedShare: number | null },
  ): readonly string[];
};

test("a share of thirty days is not said of those who are there now", () => {
  const promises = { standard: { kept: 3, broken: 1 } };
  expect(onTimeSummary(promises, { usedShare: 1 })).toEqual([
    ...["75 %", "workers were 100 % busy in 30 days"],
  ]);
  expect(onTimeSummary({}, { usedShare: null })).toEqual(["–", ""]);
});
