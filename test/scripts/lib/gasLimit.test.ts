import { expect, test } from "vitest";
import { addGasMargin } from "../../../scripts/lib/gasLimit.ts";

test.each([
  ["a plain transfer gets no margin", 21_000n, 21_000n],
  ["a call gets a fifth more, and a reserve", 100_000n, 220_000n],
  ["the margin stops at the limit for one transaction", 15_000_000n, 16_777_216n],
  ["a chain that estimates more than that limit does not have it", 20_000_000n, 24_100_000n],
])("%s", (_, estimate, limit) => {
  expect(addGasMargin(estimate)).toBe(limit);
});
