/** This member's suspicion of the leader. leaderMonitor.ts finds its cause, and noConfidence.ts votes on it. */

import type { NoConfidence } from "../message.ts";
import type { Mandate, MemberId } from "./ids.ts";

/** A vote, and when it was last received. */
export type Vote = { readonly message: NoConfidence; readonly heardAwakeMs: number };

/**
 * `not-serving`: the leader has not begun to serve, or reports that it has no quorum. `cannot-pay`: its wallet holds too
 * little for a cold start that is needed. `resigned`: it votes against itself.
 */
export type Cause = "silent" | "not-serving" | "endpoint-unreachable" | "cannot-pay" | "resigned";

/** This member's own vote on the chain, in the current mandate. */
export type ChainVote =
  | { readonly kind: "none" }
  | { readonly kind: "cast"; readonly atMs: number }
  /** The member has restarted in this mandate, and does not know whether it voted before. */
  | { readonly kind: "maybe-by-earlier-boot" }
  /** The withdrawal is still to be repeated, in case the vote itself was in flight. */
  | { readonly kind: "withdrawn"; readonly atMs: number };

/** Whether this replica suspects the current leader, and the votes of other members. */
export type Suspicion = {
  readonly mandate: Mandate;
  /** When the view first showed this mandate. */
  readonly mandateSeenMs: number;
  /**
   * The start of the timeout within which the mandate's leader must begin to serve. It moves forward while the chain or
   * attestation delays the leader.
   */
  readonly mandateSeenAwakeMs: number;
  /**
   * Number of successive mandates whose leader never became active. Each doubles the
   * timeout for the next leader.
   */
  readonly idleMandates: number;
  /** The leaders of those mandates. Other members are preferred as successors, until every member has had a turn. */
  readonly idleLeaders: ReadonlySet<MemberId>;
  /** Since when this replica has suspected the leader; null if it does not. */
  readonly sinceMs: number | null;
  /** Why this replica suspects the leader; null if it does not. */
  readonly cause: Cause | null;
  /** Only at the leader: whom it last asked to succeed it, and when. */
  readonly resignation: { readonly successor: MemberId; readonly atMs: number } | null;
  readonly ownVote: NoConfidence | null;
  /** When this replica last asked the runtime to sign a vote. */
  readonly signingMs: number;
  readonly lastSentMs: number;
  readonly votes: ReadonlyMap<MemberId, Vote>;
  /** Since when a quorum of matching votes has been available. */
  readonly quorumMs: number | null;
  readonly submittedMs: number;
  readonly chainVote: ChainVote;
  /** How often it has withdrawn a vote on the chain in this mandate. Each time doubles the wait for the next (8.8). */
  readonly withdrawals: number;
};

/** See leadership/backoff.ts. */
export type Backoff = {
  readonly situation: string;
  /** The keys of the boots that respond. */
  readonly boots: string;
  /** When either of these, or the mandate, last changed. */
  readonly sinceAwakeMs: number;
  /** When this member last neither reached a quorum, nor a member that hears one. */
  readonly cutOffAwakeMs: number;
  /** Since when this mandate's leader has served it without a break. */
  readonly calmAwakeMs: number;
  /** The situation in which this member has tried to end the mandate, and the counts of the earlier attempts. */
  readonly attempt: string | null;
  readonly counts: ReadonlyMap<string, number>;
};

export type IdleHistory = Pick<Suspicion, "idleMandates" | "idleLeaders">;

/** The timeout for a leader that is not active doubles at most this many times, to 32 times its initial value. */
const doublingsMax = 5;

/**
 * How long members wait for a leader to become active. It depends on how many previous leaders failed to become active.
 */
export function leaderTimeoutMs(suspectAfterMs: number, { idleMandates }: Suspicion): number {
  return suspectAfterMs * 2 ** Math.min(idleMandates, doublingsMax);
}

export function noSuspicion(
  mandate: Mandate,
  clocks: { readonly nowMs: number; readonly awakeMs: number },
  { idleMandates, idleLeaders }: IdleHistory,
): Suspicion {
  return {
    mandate: mandate,
    mandateSeenMs: clocks.nowMs,
    mandateSeenAwakeMs: clocks.awakeMs,
    idleMandates,
    idleLeaders,
    sinceMs: null,
    cause: null,
    resignation: null,
    ownVote: null,
    signingMs: Number.NEGATIVE_INFINITY,
    lastSentMs: Number.NEGATIVE_INFINITY,
    votes: new Map(),
    quorumMs: null,
    submittedMs: Number.NEGATIVE_INFINITY,
    chainVote: { kind: "none" },
    withdrawals: 0,
  };
}
