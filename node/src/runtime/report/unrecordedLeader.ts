/** Whether the contract has recorded the leader, and if it has not, why and since when (protocol.md, section 13). */
import type { Election } from "../../consensus/message.ts";
import { findRecordedLeader, listUnrecorded } from "../../consensus/state/elections.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { findServingLeader, type ServingLeader } from "../calls/currentLeader.ts";
import type { Unrecorded } from "../nodeApi.ts";
import type { NodeState } from "../nodeState.ts";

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

export type UnrecordedTimer = {
  /** Call this several times a second. */
  sweep(): void;
  /** Since when the contract has been behind, in milliseconds since the Unix epoch; null if it is not behind. */
  sinceMs(): number | null;
};

export function createUnrecordedTimer(
  replica: () => Replica,
  wallMs: () => number,
): UnrecordedTimer {
  let startedMs: number | null = null;
  function sinceMs(): number | null {
    startedMs = hasUnrecordedLeader(replica()) ? (startedMs ?? wallMs()) : null;
    return startedMs;
  }
  return { sweep: sinceMs, sinceMs };
}

/** @returns null while the contract names the leader */
export function describeUnrecorded(nodeState: NodeState): Unrecorded | null {
  const { member } = nodeState;
  if (member === null || !hasUnrecordedLeader(member.runner.replica())) return null;
  const sinceMs = member.unrecordedSinceMs();
  if (sinceMs === null) return null;
  const elections = listUnrecorded(member.runner.replica().elections);
  return {
    since: new Date(sinceMs).toISOString(),
    reason: explainDelay(nodeState, elections),
    elections,
  };
}

function explainDelay({ chainProblem, chain }: NodeState, elections: readonly Election[]): string {
  if (chainProblem !== null) return `this node cannot read the chain: ${chainProblem}`;
  if (elections.length === 0) return "the contract, as this node reads it, names another leader";
  const problem = chain?.funds.problem() ?? null;
  if (problem === null) return "the votes are not in a block yet";
  return `the votes are not in a block yet, and this node has trouble sending them: ${problem}`;
}
