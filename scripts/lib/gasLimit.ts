/** The gas limit of a command's transaction. Unused gas is not paid for, but the account must be able to cover it. */

const transferGas = 21_000n;
/**
 * A call can cost far more than its estimate. For example, voting power is recorded once for each second. An estimate in
 * the second of the previous transaction overwrites those records, and the real call a second later adds new ones.
 */
const reserveGas = 100_000n;
/** Chains refuse a transaction with a higher limit (EIP-7825). */
const transactionGasMax = 2n ** 24n;

export function addGasMargin(estimate: bigint): bigint {
  if (estimate <= transferGas) return estimate;
  const limit = estimate + estimate / 5n + reserveGas;
  return estimate <= transactionGasMax && limit > transactionGasMax ? transactionGasMax : limit;
}
