/**
 * A service's own wallet. Every member can derive its key, so one member can finish a transaction that another member
 * has begun.
 */

import type { Mined, Outgoing } from "../../framework/service.ts";

/** A signed transaction. Only one can ever be mined per nonce. Prices are in wei per gas, as decimal digits. */
export type SignedTransaction = {
  readonly nonce: number;
  readonly hash: string;
  readonly raw: string;
  readonly maxFeePerGas: string;
  readonly maxPriorityFeePerGas: string;
  /** The cluster time at which the first version was signed. Earlier releases did not record it. */
  readonly signedMs?: number;
};

export type Account = {
  /** In wei. */
  readonly balance: bigint;
  /** The number of mined transactions, which is also the nonce that is mined next. */
  readonly minedCount: number;
};

/**
 * @param key in hex
 * @param rpcUrls endpoints of a chain other than the membership contract's
 */
export type OpenSharedWallet = (key: string, rpcUrls?: readonly string[]) => Promise<SharedWallet>;

/** Rejects with a ChainError. */
export type SharedWallet = {
  readonly address: string;
  /** The id of the chain that the nonces belong to; null for the membership contract's chain. */
  readonly chain: number | null;
  readAccount(): Promise<Account>;
  /**
   * Signs a transaction without sending it.
   * @param nonceMin lower nonces belong to other transactions
   */
  sign(outgoing: Outgoing, nonceMin: number): Promise<SignedTransaction>;
  /** Signs a replacement transaction, at a price high enough for the chain's nodes to accept it. */
  raiseFee(outgoing: Outgoing, previous: SignedTransaction): Promise<SignedTransaction>;
  /**
   * Sends the last transaction in `signed`, and waits until any transaction in that list is mined.
   * @returns null if none is mined in time
   */
  send(signed: readonly SignedTransaction[]): Promise<Mined | null>;
  hasSigned(signed: SignedTransaction): boolean;
  /**
   * Sends the wallet's coins to another wallet, and waits until that is mined. It does nothing if the coins would not
   * pay for the transfer.
   * @param nonceMin it also does nothing until all lower nonces are mined, because they need coins
   */
  sendBalance(to: string, nonceMin: number): Promise<void>;
};
