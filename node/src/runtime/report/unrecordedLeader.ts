/** Whether the contract has recorded the leader, and if it has not, why and since when (protocol.md, section 13). */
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

/** @returns null while the contract names the leader */
export function describeUnrecorded(nodeState: NodeState): Unrecorded | null {
  const { member } = nodeState;
  if (member === null || !hasUnrecordedLeader(member.runner.replica())) return null;
  const sinceMs = member.unrecordedSinceMs();
  if (sinceMs === null) return null;
  const elections = listUnrecorded(member.runner.replica().elections);
  const isDisputed = elections.length === 0 && nodeState.chainProblem === null;
  return {
    since: new Date(sinceMs).toISOString(),
    reason: isDisputed
      ? "the contract, as this node reads it, names another leader"
      : explainRecordingDelay(nodeState),
    elections,
  };
}

export function explainRecordingDelay({ chainProblem, chain }: NodeState): string {
  if (chainProblem !== null) return `this node cannot read the chain: ${chainProblem}`;
  const problem = chain?.funds.problem() ?? null;
  if (problem === null) return "the votes are not in a block yet";
  return `the votes are not in a block yet; the latest problem with this node's transactions: ${problem}`;
}
