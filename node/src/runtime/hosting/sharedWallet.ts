/** A service's own wallet. Every member can derive its key, so one can finish what another has begun. */

import type { Mined, Outgoing } from "../../framework/service.ts";

/** A signed transaction. Only one can ever be mined per nonce. Prices are in wei per gas, as decimal digits. */
export type SignedTransaction = {
  readonly nonce: number;
  readonly hash: string;
  readonly raw: string;
  readonly maxFeePerGas: string;
  readonly maxPriorityFeePerGas: string;
};

/**
 * @param key in hex
 * @param rpcUrls endpoints of a chain other than the membership contract's
 */
export type OpenSharedWallet = (key: string, rpcUrls?: readonly string[]) => Promise<SharedWallet>;

/** Rejects with a ChainError. */
export type SharedWallet = {
  readonly address: string;
  /** The id of the chain that the nonces belong to; null for the membership contract's. */
  readonly chain: number | null;
  /** Signs a transaction without sending it. @param nonceMin lower nonces belong to others */
  sign(outgoing: Outgoing, nonceMin: number): Promise<SignedTransaction>;
  /** Signs a replacement, at a price at which nodes accept it. */
  raiseFee(outgoing: Outgoing, before: SignedTransaction): Promise<SignedTransaction>;
  /** Sends the last transaction, and waits until any of them is mined. @returns null if none is in time */
  send(signed: readonly SignedTransaction[]): Promise<Mined | null>;
};
