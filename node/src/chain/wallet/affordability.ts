/**
 * Checks that a shared wallet can pay for a transaction on top of its pending ones. A transaction that it cannot pay for
 * would keep its nonce, and block all later transactions.
 */
import * as TxEnvelope from "ox/TxEnvelopeEip1559";
import * as Value from "ox/Value";
import {
  type Account,
  NonceGapError,
  type SignedTransaction,
  WalletError,
} from "../../runtime/hosting/sharedWallet.ts";
import type { DataFee } from "./dataFee.ts";

export type WalletState = Account & {
  readonly address: string;
  readonly dataFee: DataFee;
  /** All signed versions of the wallet's transactions that may not be final. Some may be mined already. */
  readonly recorded: readonly SignedTransaction[];
};

/**
 * @param cost the transaction's value and its maximum fee, in wei
 * @throws WalletError unless all transactions up to this nonce can be mined
 */
export function requireAffordable(state: WalletState, nonce: number, cost: bigint): void {
  const { address, balance } = state;
  const reserved = sumEarlierCosts(state, nonce);
  if (reserved + cost <= balance) return;
  const reservation =
    reserved === 0n ? "" : `, of which pending transactions need ${formatCoins(reserved)}`;
  throw new WalletError(
    "funds",
    `the wallet ${address} cannot pay for a transaction: add funds to it`,
    `it has ${formatCoins(balance)}${reservation}, and this one needs ${formatCoins(cost)}`,
  );
}

/** The value and the maximum fee, in wei. */
export function readMaxCost({ raw }: SignedTransaction, dataFee: DataFee): bigint {
  const envelope = TxEnvelope.deserialize(raw as TxEnvelope.Serialized);
  const { value = 0n, gas = 0n, maxFeePerGas = 0n, data = "0x" } = envelope;
  return value + gas * maxFeePerGas + dataFee(data.length / 2 - 1);
}

function sumEarlierCosts(
  { address, minedCount, recorded, dataFee }: WalletState,
  nonce: number,
): bigint {
  const byNonce = Map.groupBy(recorded, (version) => version.nonce);
  let sum = 0n;
  for (let earlier = minedCount; earlier < nonce; earlier += 1) {
    const versions = byNonce.get(earlier);
    if (versions === undefined) throw new NonceGapError(address, earlier);
    // Any one of the versions may be mined.
    const [highest = 0n] = versions
      .map((version) => readMaxCost(version, dataFee))
      .sort((a, b) => Number(b - a));
    sum += highest;
  }
  return sum;
}

const formatCoins = (wei: bigint): string => `${Value.formatEther(wei)} ETH`;
