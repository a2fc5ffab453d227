/** What a user can do in governance. */
/** In the order of the governor's vote types. */

import type { SignerOptions } from "../../deploy/transactions/signer.ts";
import type { Address } from "../../deploymentState/deployment.ts";

export const sides = ["against", "for", "abstain"] as const;
export type Side = (typeof sides)[number];
export type Staking =
  | { readonly kind: "stake" | "unstake"; readonly amount: bigint }
  | { readonly kind: "withdraw" }
  /** `account`: whose reward to claim, if not the signer's. */
  | { readonly kind: "claim"; readonly account?: Address };
export type ProposalOptions = {
  readonly values: Readonly<Record<string, bigint>>;
  /** For each call: a contract, a function's signature, and its values. */
  readonly call: readonly string[];
  readonly why: string;
  /** The account that will send the proposal, if this run has no signer. */
  readonly proposer?: Address;
};

/** `id`: the proposal's id, or a unique prefix of it. */
export type GovernanceAction =
  | Staking
  | ({ readonly kind: "propose" } & ProposalOptions)
  /** `sign`: only sign the vote, and leave it to anybody to send. */
  | { readonly kind: "vote"; readonly id: string; readonly side: Side; readonly sign: boolean }
  /** `file`: a ballot that somebody has signed. */
  | { readonly kind: "cast"; readonly file: string }
  /** Queues or executes a passed proposal. `wait`: wait for each phase, until the proposal is executed. */
  | { readonly kind: "carry"; readonly id: string; readonly wait: boolean };
export type SigningOptions = SignerOptions & {
  readonly governance?: string;
  readonly yes: boolean;
};

export type FollowOptions = {
  readonly governance?: string;
  /** Whether to replace another governance without asking. */
  readonly replace: boolean;
};
