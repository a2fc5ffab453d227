/** Why and since when the contract has not recorded the leader (protocol.md, section 13). */
import { listUnrecorded } from "../../consensus/state/elections.ts";
import type { Unrecorded } from "../api/status.ts";
import { hasUnrecordedLeader } from "../calls/currentLeader.ts";
import { findChainProblem, type NodeState } from "../nodeState.ts";

/** @returns null while the contract names the leader */
export function describeUnrecorded(nodeState: NodeState): Unrecorded | null {
  const { member } = nodeState;
  if (member === null || !hasUnrecordedLeader(member.runner.replica())) return null;
  const sinceMs = member.unrecordedSinceMs();
  if (sinceMs === null) return null;
  const elections = listUnrecorded(member.runner.replica().elections);
  const isDisputed = elections.length === 0 && findChainProblem(nodeState) === null;
  return {
    since: new Date(sinceMs).toISOString(),
    reason: isDisputed
      ? "the contract, as this node reads it, names another leader"
      : explainRecordingDelay(nodeState),
    elections,
  };
}

export function explainRecordingDelay(nodeState: NodeState): string {
  const chainProblem = findChainProblem(nodeState);
  if (chainProblem !== null) return `this node cannot read the chain: ${chainProblem}`;
  const problem = nodeState.chain?.funds.problem() ?? null;
  if (problem === null) return "the votes are not in a block yet";
  return `the votes are not in a block yet; the latest problem with this node's transactions: ${problem}`;
}
