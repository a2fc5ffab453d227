/** What the console says about workers. */
import { expect, test } from "vitest";

// The console is type-checked separately, with the browser's types.
const page = "../../../../node/src/console/market.js";
const { onTimeSummary } = (await import(page)) as {
  onTimeSummary(
    promises: object,
    capacity: { readonly usedShare: number | null },
  ): readonly string[];
};

test("the workers' utilisation is labelled as a figure for 30 days", () => {
  const promises = { standard: { kept: 3, broken: 1 } };
  expect(onTimeSummary(promises, { usedShare: 1 })).toEqual([
    ...["75 %", "workers were 100 % busy in 30 days"],
  ]);
  expect(onTimeSummary({}, { usedShare: null })).toEqual(["–", ""]);
});
