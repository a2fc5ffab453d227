/** An endpoint may report any gas price. These limits keep it from making an operator spend too much. */
import { expect, test } from "vitest";
import { assumedStateCosts } from "../../../../node/src/chain/wallet/stateCosts.ts";
import { factory } from "../../../../scripts/contracts/factory.ts";
import type { Step } from "../../../../scripts/deploy/plan/planTypes.ts";
import {
  adjustGas,
  estimateWalletFunds,
  gasLimits,
  requireAffordable,
  transactionCostMax,
} from "../../../../scripts/deploy/transactions/gas.ts";

const gwei = 10n ** 9n;

test("a gas price is refused if a node could not register within its cost limit", () => {
  expect(transactionCostMax({})).toBe(10n ** 17n);
  requireAffordable(250n * gwei, {}, assumedStateCosts);
  expect(() => requireAffordable(250n * gwei + 1n, {}, assumedStateCosts)).toThrow(
    /expected at most 250, for which/,
  );
  requireAffordable(500n * gwei, { TRANSACTION_GWEI_MAX: "200000000" }, assumedStateCosts);
});

const eip8037 = { storageFactor: 5n, codeFactor: 8n, transferGas: 212_000n };
const account = `0x${"11".repeat(20)}` as const;

// The gas that EthereumJS 10.1.3 used for these transactions with the hard fork Amsterdam.
test.for([
  ["jobBook", factory, "0x01", 17_473_455n],
  ["governance", factory, "0x01", 55_919_778n],
  ["mint", account, "0x01", 469_566n],
  ["transfer", account, "0x", 204_600n],
] as const)("the budget for %s holds on a chain with EIP-8037", ([name, to, data, gasUsed]) => {
  const step: Step = { what: name, by: "anyone", to, data, value: 0n, gas: gasLimits[name] };
  const [adjusted] = adjustGas([step], eip8037);
  expect(adjusted?.gas).toBeGreaterThan(gasUsed);
  expect(adjusted?.gas).toBeLessThan(2n * gasUsed);
  expect(adjustGas([step], assumedStateCosts)).toEqual([step]);
});

test("a wallet gets enough to register on a chain with EIP-8037", () => {
  const prices = { gasPrice: gwei, dataFee: () => 0n };
  expect(estimateWalletFunds(0, null, eip8037, prices)).toBe(
    5n * estimateWalletFunds(0, null, assumedStateCosts, prices),
  );
  expect(() => requireAffordable(51n * gwei, {}, eip8037)).toThrow("expected at most 50,");
});
