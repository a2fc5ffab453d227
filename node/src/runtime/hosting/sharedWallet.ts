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
  /** The wallet's address. Earlier releases did not record it. */
  readonly from?: string;
  /** It only uses up the nonce of a transaction that was given up. */
  readonly isEmpty?: true;
};

/** Why a wallet cannot get a transaction mined now, or why an effect has to wait. */
export class WalletError extends Error {
  readonly reason: "funds" | "unmined" | "held" | "anchor";
  /** The message without the amounts, which may come from private tables. */
  readonly summary: string;

  constructor(reason: WalletError["reason"], summary: string, amounts?: string) {
    super(amounts === undefined ? summary : `${summary} (${amounts})`);
    this.reason = reason;
    this.summary = summary;
  }
}

/** The transaction is mined, and only lacks blocks. An attempt that ends with this has not failed. */
export class UnconfirmedError extends WalletError {
  readonly awaits: "confirmations" | "finality";

  constructor(hash: string, awaits: UnconfirmedError["awaits"]) {
    super("unmined", `${hash} waits for ${awaits}: the next attempt goes on waiting`);
    this.awaits = awaits;
  }
}

/** The chain lacks a transaction that the state does not have, so the wallet's later ones cannot be mined. */
export class NonceGapError extends WalletError {
  readonly address: string;
  readonly nonce: number;

  constructor(address: string, nonce: number) {
    super(
      "unmined",
      `the wallet ${address} waits for its nonce ${nonce}, whose effect has ended: if the chain has lost that transaction, an empty one soon takes its place`,
    );
    this.address = address;
    this.nonce = nonce;
  }
}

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

/** A service gets a new wallet when the cluster moves to a new KMS root. */
export type ServiceWallets = {
  readonly wallet: SharedWallet;
  /** How many wallets the service has had before this one. */
  readonly generation: number;
  listFormer(): Promise<readonly SharedWallet[]>;
};

/** All signed versions of the transactions that the wallet has signed, and that may not be final. */
type Recorded = readonly SignedTransaction[];

/** Rejects with a ChainError or a WalletError. It signs only what it can pay for after all earlier transactions. */
export type SharedWallet = {
  readonly address: string;
  /** The id of the chain that the nonces belong to; null for the membership contract's chain. */
  readonly chain: number | null;
  /** Such a chain makes blocks only on demand, so nobody can wait for finality. */
  readonly isDevelopmentChain: boolean;
  readAccount(): Promise<Account>;
  /**
   * The number of mined transactions according to a quorum of the endpoints, but at least `recordedCount`. Rejects while
   * a transaction that is not recorded waits to be mined.
   */
  confirmCount(recordedCount: number): Promise<number>;
  /** Signs a transaction without sending it. */
  sign(outgoing: Outgoing, nonce: number, recorded: Recorded): Promise<SignedTransaction>;
  /** Signs a replacement transaction, at a price high enough for the chain's nodes to accept it. */
  raiseFee(previous: SignedTransaction, recorded: Recorded): Promise<SignedTransaction>;
  /** Signs a replacement that does nothing. @returns null if the nonce is mined already */
  signEmpty(previous: SignedTransaction, recorded: Recorded): Promise<SignedTransaction | null>;
  /**
   * Sends the last transaction in `signed`, and waits until a quorum of the endpoints has one of that list in a block
   * with enough confirmations. If a reorganisation drops it meanwhile, it is sent again.
   * @returns null if none is mined in time
   * @throws UnconfirmedError if one is mined in time, but not confirmed
   */
  send(signed: readonly SignedTransaction[]): Promise<Mined | null>;
  /** @returns null unless a quorum of the endpoints has one of these versions in a final block */
  readFinal(signed: readonly SignedTransaction[]): Promise<Mined | null>;
  /**
   * Sends an empty transaction, if a quorum of the endpoints has none with this nonce in `block`, but has all earlier
   * ones. With "latest", it replaces a pending transaction that offers less than the present price.
   * @returns its hash; null if it was not sent
   */
  fillNonce(nonce: number, block: "latest" | "pending"): Promise<string | null>;
  hasSigned(signed: SignedTransaction): boolean;
  /**
   * Sends the wallet's coins to another wallet, and waits until that is mined. It does nothing if the coins would not
   * pay for the transfer.
   * @param recorded it also does nothing until these are mined, because they need coins
   */
  sendBalance(to: string, recorded: Recorded): Promise<void>;
};
