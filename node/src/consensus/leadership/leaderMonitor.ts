/**
 * Leader monitoring: decides whether this member suspects the leader. noConfidence.ts calls it at every tick, and turns
 * a suspicion into a vote.
 *
 * A serving leader sends heartbeats, which say that a quorum still responds to it. A member measures the time since the
 * last one, and suspects the leader once that exceeds a timeout. A new leader has sent none yet, so its time counts from
 * its election. The rest of this file handles two kinds of exception. A member waits longer if another leader would do
 * no better, because every election costs gas and interrupts the service. It suspects sooner if the leader is alive,
 * but has resigned, cannot be reached by clients, or cannot pay.
 *
 * Waits are measured on the `awakeMs` clock, so that a member that was itself paused does not blame the leader (8.12).
 * The numbers refer to the rules in protocol.md.
 */

import type { ContractView } from "../state/contractView.ts";
import type { MemberId } from "../state/ids.ts";
import { quorumSize } from "../state/quorum.ts";
import type { Following, Replica } from "../state/replica.ts";
import { type Cause, type IdleHistory, leaderTimeoutMs } from "../state/suspicion.ts";
import { chooseReachableSuccessor } from "./clientEndpoints.ts";
import { checkLeaderWallet, isWaitingForFunds } from "./emptyWallets.ts";
import { type Candidate, recentlyHeard } from "./peers.ts";
import { findRequestedSuccessor } from "./resignation.ts";

export type LeaderFailure =
  | { readonly cause: Exclude<Cause, "resigned">; readonly waitedMs: number }
  | { readonly cause: "resigned"; readonly successor: MemberId };

/** How long this member has waited to hear that the leader serves, and how long it is willing to wait. */
type Wait = { readonly waitedMs: number; readonly timeoutMs: number };

/**
 * The timeout is this many times longer for a leader that responds but lacks a quorum, because only the leader can
 * request the cold start (8.3).
 */
const waitingTimeouts = 40;

/** The reason why this replica suspects the leader; null if it does not suspect it. */
export function findLeaderFailure(replica: Replica, view: ContractView): LeaderFailure | null {
  // A leader that resigns names its successor, and votes against itself (8.13).
  const successor = findRequestedSuccessor(replica, view);
  if (successor !== null) return { cause: "resigned", successor };
  if (view.leader === replica.setup.self.member) return null;

  const wait = measureWait(replica, view);
  return wait.waitedMs > wait.timeoutMs
    ? findFailureAfterTimeout(replica, view, wait)
    : findFailureBeforeTimeout(replica, view, wait);
}

/** A leader that has served gets one suspicion time (8.1). A new one gets longer, if its predecessors failed (8.2). */
function measureWait(replica: Replica, view: ContractView): Wait {
  const { suspicion, awakeMs, setup } = replica;
  const serving = findServingLeader(replica, view);
  if (serving !== null)
    return { waitedMs: awakeMs - serving.heardAwakeMs, timeoutMs: setup.suspectAfterMs };
  return {
    waitedMs: awakeMs - suspicion.mandateSeenAwakeMs,
    timeoutMs: leaderTimeoutMs(setup.suspectAfterMs, suspicion),
  };
}

/** This replica's record of the view's leader; null if it has not heard that leader serve in this mandate. */
function findServingLeader({ following }: Replica, view: ContractView): Following | null {
  const isCurrent = following?.mandate === view.mandate && following.leader.member === view.leader;
  return isCurrent && following.active ? following : null;
}

/** The usual failure: the leader is silent, or still sends messages but does not serve (8.1). */
function findFailureAfterTimeout(
  replica: Replica,
  view: ContractView,
  wait: Wait,
): LeaderFailure | null {
  const waitedMs = Math.round(wait.waitedMs);
  const wallet = checkLeaderWallet(replica, view);
  // The leader cannot pay for a cold start, and neither can any successor (8.19).
  if (wallet === "wait") return null;
  // Both exceptions end with the long wait. All members then vote without regard to wallets, because votes add up only if
  // they name the same successor.
  if (wait.waitedMs <= wait.timeoutMs * waitingTimeouts) {
    if (wallet === "replace") return { cause: "cannot-pay", waitedMs };
    if (isWaitingForMembers(replica, view)) return null;
  }
  const isSilent = !hasHeardLeader(replica, view, wait.timeoutMs / 2);
  return { cause: isSilent ? "silent" : "not-serving", waitedMs };
}

/** Two failures need no timeout: a new leader cannot pay (8.19), or clients cannot reach a serving one (8.16). */
function findFailureBeforeTimeout(
  replica: Replica,
  view: ContractView,
  wait: Wait,
): LeaderFailure | null {
  if (findServingLeader(replica, view) === null) {
    const cannotPay = checkLeaderWallet(replica, view) === "replace";
    return cannotPay ? { cause: "cannot-pay", waitedMs: Math.round(wait.waitedMs) } : null;
  }
  if (chooseReachableSuccessor(replica, view) === null) return null;
  return { cause: "endpoint-unreachable", waitedMs: replica.endpoints.unreachableMs };
}

function hasHeardLeader(replica: Replica, view: ContractView, withinMs: number): boolean {
  const serving = findServingLeader(replica, view);
  if (serving !== null) return replica.nowMs - serving.heardMs <= withinMs;
  const recent = recentlyHeard(replica, view.roster, withinMs);
  return recent.some(({ boot }) => boot.member === view.leader);
}

/**
 * For a new leader that waits for the chain (8.3) or for funds (8.19), the timeout starts when that wait ends.
 * attestationGrace.ts delays it in the same way while quotes are verified (8.15).
 */
export function pauseWhileBlocked(replica: Replica): Replica {
  const { view, suspicion, awakeMs } = replica;
  if (view === null) return replica;
  if (!isWaitingForChain(replica, view) && !isWaitingForFunds(replica, view)) return replica;
  return { ...replica, suspicion: { ...suspicion, mandateSeenAwakeMs: awakeMs } };
}

/**
 * Until the chain has confirmed a mandate, only normal members that hold a log make promises (4.15, 10.9). If there are
 * too few of them, another leader would not help, because its mandate would need a new confirmation.
 */
export function isWaitingForChain(replica: Replica, view: ContractView): boolean {
  if (view.confirmed) return false;
  const isCold = view.coldMandate === view.mandate;
  return leaderLacksQuorum(
    replica,
    view,
    ({ status, last }) => !isCold && status === "normal" && last.index > 0,
  );
}

/**
 * If a leader responds but lacks normal members, another leader would not do better. That is different if so many
 * others have given up on it that only this member's vote is missing: the leader may not reach them (8.3).
 */
function isWaitingForMembers(replica: Replica, view: ContractView): boolean {
  const { suspicion, setup } = replica;
  const voters = new Set([...suspicion.votes.keys(), setup.self.member]);
  if (voters.size >= quorumSize(view.roster.members.length)) return false;
  return leaderLacksQuorum(replica, view, ({ status }) => status === "normal");
}

/** True if the leader responds, but fewer than a quorum of the members heard from satisfy `predicate`. */
function leaderLacksQuorum(
  replica: Replica,
  view: ContractView,
  predicate: (member: Candidate) => boolean,
): boolean {
  const recent = recentlyHeard(replica, view.roster, replica.setup.suspectAfterMs);
  // A log must descend from a genesis or cold start that the contract has recorded, which is called its beginning.
  // Otherwise a host has forged it, and the leader counts as silent (10.3). But a leader that has read a later mandate may
  // know a beginning that this view lacks.
  const leaderResponds = recent.some(
    ({ boot, isConnected, hasKnownBeginning, mandate }) =>
      boot.member === view.leader && isConnected && (hasKnownBeginning || mandate > view.mandate),
  );
  return leaderResponds && recent.filter(predicate).length < quorumSize(view.roster.members.length);
}

/**
 * Counts the mandates in a row whose leader never served, when a mandate ends. Each doubles the timeout of the next
 * leader (8.2), and its leader is passed over as a successor (8.5).
 */
export function countIdleMandates(replica: Replica, formerLeader: MemberId | null): IdleHistory {
  const { suspicion, following, leadership } = replica;
  const wasActive = following?.mandate === suspicion.mandate && following.active;
  const wasLeader = leadership?.mandate === suspicion.mandate && leadership.stage === "active";
  if (wasActive || wasLeader) return { idleMandates: 0, idleLeaders: new Set() };
  return {
    // A boot's first mandate has a count of 1 and no idle leader, because channels are still opening. That must not become
    // 2: a leader without a quorum would then resign (8.10) before a restarted member has voted.
    idleMandates: suspicion.idleLeaders.size === 0 ? 1 : suspicion.idleMandates + 1,
    idleLeaders: idleLeadersAfter(replica, formerLeader),
  };
}

/**
 * Once all members have had a turn as leader, they all get another turn, because the chain or the network may have
 * caused the failures.
 */
function idleLeadersAfter(
  { suspicion, view }: Replica,
  leader: MemberId | null,
): ReadonlySet<MemberId> {
  if (leader === null) return suspicion.idleLeaders;
  const idle = new Set([...suspicion.idleLeaders, leader]);
  const allHadTurn = view?.roster.members.every(({ id }) => idle.has(id)) === true;
  return allHadTurn ? new Set([leader]) : idle;
}
