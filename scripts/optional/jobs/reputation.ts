/** Creates the contract, on any chain, to which the cluster publishes workers' reputations. */
import { setTimeout as pause } from "node:timers/promises";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { setProgress } from "../../lib/progress.ts";
import { createViemActions } from "../../lib/viem.ts";
import { findReputationBook } from "../contracts/reputationBook.ts";
import { type Account, fundOnDevelopmentChain } from "./account.ts";
import { createContract } from "./create.ts";
import type { Market } from "./worker/market.ts";

export type ReputationBook = {
  readonly chainId: number;
  /** The contract's address, for `REPUTATION_BOOK` of the nodes. */
  readonly book: string;
  /** The cluster's wallet that writes to the contract. It needs coins for gas. */
  readonly writer: string;
  readonly owner: string;
};

const walletTimeoutMs = 30_000;
const pollMs = 200;

/**
 * Does nothing if the contract exists.
 *
 * @param rpc an endpoint of the chain for the contract
 * @param owner may name another writer; by default the account that pays
 */
export async function createReputationBook(
  { market, account, rpc }: ReputationContext,
  owner: string = account.address,
): Promise<ReputationBook> {
  const writer = await fetchWriter(market);
  const chainId = await createViemActions(rpc).getChainId();
  const creation = await findReputationBook(rpc, { chainId, owner, writer });
  await createContract({ account, rpc }, "reputation book", creation);
  await fundOnDevelopmentChain({ address: writer }, rpc);
  return { chainId, book: creation.address, writer, owner };
}

export type ReputationContext = {
  readonly market: Pick<Market, "call">;
  readonly account: Account;
  readonly rpc: Endpoint;
};

/** This may take a while, because the leader first has to get the wallet from its enclave. */
async function fetchWriter(market: ReputationContext["market"]): Promise<string> {
  setProgress("Waiting for the wallet that writes reputations");
  const deadlineMs = performance.now() + walletTimeoutMs;
  while (performance.now() < deadlineMs) {
    const { wallet } = await market.call<{ readonly wallet: string | null }>(
      "POST /api/v1/reputation/wallet",
    );
    if (wallet !== null) return wallet;
    await pause(pollMs);
  }
  throw new Error(
    "the cluster has not reported the wallet that writes reputations: try again later",
  );
}
