import type { Anchor } from "../checkpoints/checkpoint.ts";
import type { Hash, Mandate, MemberId } from "./ids.ts";
import type { Member, Roster } from "./roster.ts";

/** The contract's state, read at one block. Liveness relies on it; safety relies on promises. */
export type ContractView = {
  /** 0 while genesis still collects members. */
  readonly mandate: Mandate;
  readonly leader: MemberId | null;
  readonly roster: Roster;
  /** The number of members when mandate 1 began. */
  readonly genesisSize: number;
  /** The mandate of the last cold start; 0 if there was none. */
  readonly coldMandate: Mandate;
  /**
   * All possible beginnings of a log, oldest first: the genesis and each cold start (beginning.ts).
   */
  readonly beginnings: readonly Hash[];
  /** Members revoked by the owner. They must not be named successor, and are to be removed. */
  readonly revoked: readonly MemberId[];
  /** Members that asked to be removed. */
  readonly departing: readonly MemberId[];
  /** Nodes that have registered since genesis and are not admitted yet, ascending by slot. */
  readonly pending: readonly Member[];
  /** The mandate is CONFIRMATIONS blocks deep: the chain is not expected to revert it. */
  readonly confirmed: boolean;
  /** The newest checkpoint on the chain; null if there is none. */
  readonly anchor: Anchor | null;
  /** Set if the contract is older than revision 4. It is read only while the anchor has the name of two beginnings. */
  readonly acceptsTwoLogs?: true;
  /** The number of recoveries that the owner has declared; absent if there was none. */
  readonly recoveries?: number;
};
