/** What a user can do in governance. */
/** In the governor's order. */

import type { Address } from "../deploy/deployment.ts";
import type { SignerOptions } from "../deploy/signer.ts";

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
  /** The account that will sign, if none does yet. */
  readonly proposer?: Address;
};

/** `id`: the id, or enough of its beginning to be unique. */
export type GovernanceAction =
  | Staking
  | ({ readonly kind: "propose" } & ProposalOptions)
  /** `sign`: only sign the vote, and leave it to anybody to send. */
  | { readonly kind: "vote"; readonly id: string; readonly side: Side; readonly sign: boolean }
  /** `file`: a ballot that somebody has signed. */
  | { readonly kind: "cast"; readonly file: string }
  /** `wait`: wait for each phase, until the proposal is done. */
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
