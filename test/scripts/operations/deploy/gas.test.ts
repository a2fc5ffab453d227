/** An endpoint may report any gas price. These limits keep it from making an operator spend too much. */
import { expect, test } from "vitest";
import { costMaxOf, requireBearable } from "../../../../scripts/operations/deploy/gas.ts";

const gwei = 10n ** 9n;

test("no price is believed at which a node could not register within its own bound", () => {
  expect(costMaxOf({})).toBe(10n ** 17n);
  requireBearable(250n * gwei, {});
  expect(() => requireBearable(250n * gwei + 1n, {})).toThrow(/expected at most 250, for which/);
  requireBearable(500n * gwei, { TRANSACTION_GWEI_MAX: "200000000" });
});
