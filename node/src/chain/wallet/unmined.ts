/**
 * The wallet's transactions that are not in a block yet, and the nonce for the next transaction.
 *
 * If an endpoint loses a transaction, all transactions with later nonces wait for it. So each transaction is kept and
 * sent again until it is mined, or another one has used its nonce. After a chain is reset, the endpoint's transaction
 * count is correct again.
 */

import type { Endpoints } from "../endpoints/failover.ts";
import { hexCount, parseResult } from "../endpoints/rpc.ts";
import { ChainError } from "../errors.ts";
import type { Fees } from "../signed/envelope.ts";
import { replacementFees } from "./fees.ts";

export type NonceAndFees = { readonly nonce: number; readonly fees: Fees };
export type SentTransaction = NonceAndFees & {
  readonly hash: `0x${string}`;
  readonly raw: `0x${string}`;
};

/**
 * The wallet's transaction counts. `mined` counts those in blocks, and `pending` also includes those in the endpoint's
 * mempool.
 */
export type TransactionCounts = { readonly mined: number; readonly pending: number };

export type UnminedTransactions = {
  /** @throws ChainError chain.unreachable */
  fetchCounts(): Promise<TransactionCounts>;
  /**
   * The nonce and fees for a new transaction. The fees are higher if it replaces an overdue transaction.
   *
   * @param marketFees the fees that it would offer otherwise
   * @param feeMax in wei per gas
   * @throws ChainError chain.congested
   */
  nextNonceAndFees(counts: TransactionCounts, marketFees: Fees, feeMax: bigint): NonceAndFees;
  recordSent(transaction: SentTransaction): void;
  /** Call this when a transaction was mined, even if it was reverted. */
  recordMined(transaction: SentTransaction): void;
  /**
   * Call this when a transaction was not mined in time. Nobody waits for it any more, so
   * the next one may use its nonce.
   */
  recordOverdue(transaction: SentTransaction): void;
  /** All unmined transactions, lowest nonce first. */
  all(): readonly SentTransaction[];
};

/**
 * Maximum number of unmined transactions. It is below what Ethereum nodes accept from one account, and enough for all
 * calls of one member within a few blocks.
 */
const unminedMax = 8;

export function trackUnmined(endpoints: Endpoints, wallet: string): UnminedTransactions {
  const unmined = new Map<number, SentTransaction>();
  const overdue = new Set<SentTransaction>();

  async function fetchCounts(): Promise<TransactionCounts> {
    const [mined, pending] = await Promise.all([countAt("latest"), countAt("pending")]);
    return { mined, pending };
  }

  function nextNonceAndFees(
    { mined, pending }: TransactionCounts,
    marketFees: Fees,
    feeMax: bigint,
  ): NonceAndFees {
    for (const nonce of unmined.keys()) if (nonce < mined) forget(nonce);
    const lastOverdue = Math.max(...[...overdue].map(({ nonce }) => nonce), -1);
    // Start with the lowest nonce, because all later transactions wait for it. An earlier boot may have used that
    // nonce.
    for (let nonce = mined; nonce <= lastOverdue; nonce += 1) {
      const existing = unmined.get(nonce);
      if (existing === undefined) return { nonce, fees: marketFees };
      const fees = overdue.has(existing)
        ? replacementFees(existing.fees, marketFees, feeMax)
        : null;
      if (fees !== null) return { nonce, fees };
    }
    if (unmined.size >= unminedMax) throw congested(unmined.size);
    let nonce = Math.max(mined, pending);
    // The endpoint that was asked may not have seen these transactions.
    while (unmined.has(nonce)) nonce += 1;
    return { nonce, fees: marketFees };
  }

  async function countAt(tag: "latest" | "pending"): Promise<number> {
    const method = "eth_getTransactionCount";
    return Number(parseResult(hexCount, await endpoints.call(method, [wallet, tag]), method));
  }

  function forget(nonce: number): void {
    const existing = unmined.get(nonce);
    if (existing !== undefined) overdue.delete(existing);
    unmined.delete(nonce);
  }

  return {
    fetchCounts,
    nextNonceAndFees,
    recordSent(transaction) {
      forget(transaction.nonce);
      unmined.set(transaction.nonce, transaction);
    },
    recordMined: ({ nonce }) => forget(nonce),
    recordOverdue(transaction) {
      if (unmined.get(transaction.nonce) === transaction) overdue.add(transaction);
    },
    all: () => [...unmined.values()].sort((a, b) => a.nonce - b.nonce),
  };
}

export function congested(waiting: number): ChainError {
  return new ChainError(
    { code: "chain.congested", waiting },
    `${waiting} transactions of this wallet are pending: no more are sent until one is mined`,
  );
}
