import type { Member } from "../memberTypes.ts";
import type { Chain, Count, Log } from "../ports.ts";

export type AnchoringChain = Pick<Chain, "read" | "anchor" | "refreshBalance"> & {
  /** Whether the contract lets only one log anchor, by a quorum of endpoints; null if they do not respond. */
  anchorsOneLog(): Promise<boolean | null>;
  /** The index of the newest anchor that the chain is not expected to drop; infinite if that is true of every anchor. */
  readSettledAnchorIndex(): Promise<number>;
  /** Whether the wallet has more than its reserve; true while that is unknown. */
  canPayForApps(): boolean;
};

export type AnchoringOptions = {
  readonly member: Pick<
    Member,
    "runner" | "calls" | "replicated" | "peers" | "signing" | "clock" | "chainView"
  >;
  readonly chain: AnchoringChain;
  readonly anchorsPerDay: number;
  readonly count: Count;
  readonly log: Log;
  /** Aborted when the node stops. */
  readonly signal: AbortSignal;
};

/** The longest time for an anchored call. It is enough for four of Ethereum's blocks. */
export const anchoredCallMsMax = 60_000;
