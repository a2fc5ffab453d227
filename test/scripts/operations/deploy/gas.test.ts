/** An endpoint may report any gas price. These limits keep it from making an operator spend too much. */
import { expect, test } from "vitest";
import {
  requireAffordable,
  transactionCostMax,
} from "../../../../scripts/operations/deploy/gas.ts";

const gwei = 10n ** 9n;

test("a gas price is refused if a node could not register within its cost limit", () => {
  expect(transactionCostMax({})).toBe(10n ** 17n);
  requireAffordable(250n * gwei, {});
  expect(() => requireAffordable(250n * gwei + 1n, {})).toThrow(/expected at most 250, for which/);
  requireAffordable(500n * gwei, { TRANSACTION_GWEI_MAX: "200000000" });
});
