/**
 * Which member leads, as far as clients' calls are concerned.
 *
 * A membership change starts a new term with the same leader, which is active again within milliseconds. Calls wait
 * during that time and are not refused.
 */
import { isCounted } from "../../consensus/replication/replicate.ts";
import { findRecordedLeader, listUnrecorded } from "../../consensus/state/elections.ts";
import type { Boot, Mandate, MemberId, Term } from "../../consensus/state/ids.ts";
import { indexHeldByQuorum } from "../../consensus/state/quorum.ts";
import type { Replica } from "../../consensus/state/replica.ts";

export function leads(replica: Replica): boolean {
  return replica.leadership?.stage === "active" || isBetweenTerms(replica);
}

/**
 * True if this replica led in the previous term and should lead in the next term. If no quorum joins it in time,
 * another leader may exist: this replica's RPC endpoint may have lied about the mandate.
 */
export function isBetweenTerms({ leadership, awakeMs, setup }: Replica): boolean {
  if (leadership === null || leadership.stage === "active" || !leadership.wasActiveBefore)
    return false;
  return awakeMs - leadership.quorumAwakeMs <= setup.suspectAfterMs;
}

/** Whether this replica leads, and its state includes the entries of all earlier terms. */
export function hasAppliedTermStart({ leadership }: Replica, appliedIndex: number): boolean {
  return leadership?.stage === "active" && appliedIndex >= leadership.startIndex;
}

/** The member that receives calls; null while no serving leader is known. */
export function servingLeaderId(replica: Replica | null): MemberId | null {
  if (replica === null) return null;
  if (leads(replica)) return replica.setup.self.member;
  const { following, view, promised, setup } = replica;
  if (following === null || !(following.active || following.wasActiveBefore)) return null;
  // This replica has started a term as leader since it last heard from that leader.
  if (promised?.leaderBootKey === setup.self.bootKey) return null;
  const isCurrent =
    following.mandate >= (view?.mandate ?? 0) || following.leader.member === view?.leader;
  return isCurrent ? following.leader.member : null;
}

/**
 * The leader to which a follower forwards calls now; null if there is none. A write sent to an unresponsive leader
 * would have an unknown outcome, whereas a write that was never sent can go to the next leader.
 */
export function reachableLeader(replica: Replica): Boot | null {
  const { following, peers, nowMs, setup } = replica;
  if (following === null || servingLeaderId(replica) !== following.leader.member) return null;
  const isConnected = peers.get(following.leader.bootKey)?.connected === true;
  const isSilent = nowMs - following.heardMs > setup.suspectAfterMs / 2;
  return isConnected && !isSilent ? following.leader : null;
}

export type ServingLeader = Boot & {
  readonly term: Term;
  readonly mandate: Mandate;
  readonly isSelf: boolean;
};

/** The boot that receives calls, with its term and mandate; null while no serving leader is known. */
export function findServingLeader(replica: Replica): ServingLeader | null {
  if (servingLeaderId(replica) === null) return null;
  const { leadership, following, setup } = replica;
  if (leadership !== null && leads(replica)) {
    return { ...setup.self, term: leadership.term, mandate: leadership.mandate, isSelf: true };
  }
  if (following === null) return null;
  const { leader, term, mandate } = following;
  return { ...leader, term, mandate, isSelf: false };
}

/** Whether a quorum has confirmed the serving leader within the last `suspectAfterMs`, as far as this replica knows. */
export function hasConfirmedLeader(replica: Replica): boolean {
  const { leadership, following, awakeMs, setup } = replica;
  const confirmedMs = leads(replica) ? leadership?.quorumAwakeMs : following?.heardAwakeMs;
  if (confirmedMs === undefined || servingLeaderId(replica) === null) return false;
  return awakeMs - confirmedMs <= setup.suspectAfterMs;
}

/**
 * The time since a quorum last confirmed this replica as its leader; Infinity if it is not the active leader. Unlike
 * `quorumAwakeMs`, it includes the time in which this process was stalled.
 */
export function timeUnconfirmedMs(replica: Replica, atMs: number): number {
  const { leadership, setup } = replica;
  if (leadership?.stage !== "active") return Number.POSITIVE_INFINITY;
  const own = { boot: setup.self, status: replica.status, ackedMs: atMs };
  const ackTimes = new Map<MemberId, number>();
  for (const { boot, status, ackedMs } of [...leadership.progress.values(), own]) {
    if (isCounted(replica, leadership, boot, status)) ackTimes.set(boot.member, ackedMs);
  }
  // It finds the greatest number that a quorum has reached, which here is a time.
  return atMs - indexHeldByQuorum([leadership.roster], ackTimes);
}

/**
 * True if this replica is not waiting for a decision of the contract, such as a new leader, a new mandate or its own
 * rejoin.
 */
export function isStable(replica: Replica): boolean {
  const { view, status, suspicion, leadership, awakeMs, setup } = replica;
  const isMandateCurrent =
    view?.confirmed === true && findServingLeader(replica)?.mandate === view.mandate;
  const hasQuorumContact =
    leadership === null || awakeMs - leadership.quorumAwakeMs <= setup.suspectAfterMs;
  // If only this member cannot reach the leader's endpoint, it may vote for days without any effect.
  const isOnlySuspecter = suspicion.cause === "endpoint-unreachable" && suspicion.quorumMs === null;
  return (
    isMandateCurrent &&
    hasQuorumContact &&
    status === "normal" &&
    (suspicion.sinceMs === null || isOnlySuspecter)
  );
}

/** A node that cannot read the chain goes by what the other members read. */
export function isRecorded({ elections }: Replica, { member, mandate }: ServingLeader): boolean {
  // The members may have elected the recorded leader again, after another one.
  const awaitsRecord = listUnrecorded(elections).some((election) => election.mandate < mandate);
  return !awaitsRecord && findRecordedLeader(elections)?.leader === member;
}

/** True if the contract lacks an election, even while its successor is still taking over. */
export function hasUnrecordedLeader(replica: Replica): boolean {
  if (listUnrecorded(replica.elections).length > 0) return true;
  const leader = findServingLeader(replica);
  return leader !== null && !isRecorded(replica, leader);
}
