/**
 * A leader gives up its mandate by voting against itself, and the other members join its vote (protocol.md, 8.13).
 *
 * The result is an ordinary certificate, so it takes effect without the chain. The leader has it recorded by
 * `handOver`, which costs less gas and needs no signatures. So that call is also its way out if no certificate forms.
 */
import type { ContractView } from "../state/contractView.ts";
import type { MemberId } from "../state/ids.ts";
import { asLeader, type Leadership, type Replica } from "../state/replica.ts";
import { leaderTimeoutMs } from "../state/suspicion.ts";
import { listResponding } from "./peers.ts";

/**
 * The other members wait for one timeout before they vote. If they form a quorum without this leader, they are better
 * placed to choose: a leader that cannot reach them would name a successor that cannot reach them either. So the leader
 * waits this many timeouts, and resigns only after they have had time to vote.
 */
export const timeoutsWithVotes = 3;

/** A resignation lapses after this many suspicion times, unless the leader repeats it. */
const resignationTimeouts = 3;

/** The vote is signed with the next `suspicionTick`. */
export function resign(replica: Replica, successor: MemberId): Replica {
  const resignation = { successor, atMs: replica.nowMs };
  return { ...replica, suspicion: { ...replica.suspicion, resignation } };
}

export function isResigning(replica: Replica): boolean {
  const { view, setup } = replica;
  return view?.leader === setup.self.member && findRequestedSuccessor(replica, view) !== null;
}

/** The successor that a resigning leader asks for; null if it does not resign, or if this member disagrees. */
export function findRequestedSuccessor(replica: Replica, view: ContractView): MemberId | null {
  const { suspicion, setup, nowMs } = replica;
  if (view.leader === setup.self.member) {
    const { resignation } = suspicion;
    if (resignation === null) return null;
    const hasLapsed = nowMs - resignation.atMs >= setup.suspectAfterMs * resignationTimeouts;
    return hasLapsed ? null : resignation.successor;
  }
  const vote = view.leader === null ? undefined : suspicion.votes.get(view.leader);
  if (vote === undefined) return null;
  const { successor } = vote.message;
  // A leader that is cut off from the majority may name a member that is cut off with it.
  const isReachable = listResponding(replica, view.roster).some(
    ({ boot }) => boot.member === successor,
  );
  return isReachable && !view.revoked.includes(successor) ? successor : null;
}

/** True once the leader has been without a quorum for `timeoutCount` times the timeout that the other members use. */
export function hasWaited(replica: Replica, leadership: Leadership, timeoutCount: number): boolean {
  const { nowMs, awakeMs, setup, suspicion } = replica;
  const isLeading = asLeader(replica) !== null;
  const waitedMs = isLeading ? awakeMs - leadership.quorumAwakeMs : nowMs - leadership.sinceMs;
  const timeoutMs =
    leadership.stage === "active"
      ? setup.suspectAfterMs
      : leaderTimeoutMs(setup.suspectAfterMs, suspicion);
  return waitedMs >= timeoutMs * timeoutCount;
}
