/** What a member's own log proves about its leader, and about an anchor (protocol.md, 12.12). */
import { frontierAt } from "../../consensus/checkpoints/frontiers.ts";
import { rootOf } from "../../consensus/checkpoints/merkle.ts";
import type { ContractView } from "../../consensus/state/contractView.ts";
import { positionAt } from "../../consensus/state/log.ts";
import type { Replica } from "../../consensus/state/replica.ts";
import { findServingLeader, type ServingLeader } from "../calls/currentLeader.ts";

/**
 * The serving leader, once this member has committed an entry of its term. Before that, it may lead another fork, while this
 * member's log shows no sign of it.
 */
export function findLeaderOfOwnLog(replica: Replica): ServingLeader | null {
  const leader = findServingLeader(replica);
  if (leader === null || replica.status !== "normal") return null;
  // `following` outlasts a term that this member has led since, and in which its log may have got another beginning.
  if (replica.promised?.term !== leader.term) return null;
  return positionAt(replica.log, replica.commitIndex)?.term === leader.term ? leader : null;
}

/**
 * - `tooOld`: the contract shows no anchor at or after the entry.
 * - `uncommitted`, `compacted`: this member cannot compute the root yet, or any more.
 */
export type Coverage = "covered" | "tooOld" | "uncommitted" | "compacted" | "otherLog";

/** Whether the anchor covers the entry at `index` of this member's committed log. */
export function judgeCoverage(
  replica: Replica,
  anchor: ContractView["anchor"],
  index: number,
): Coverage {
  if (anchor === null || anchor.index < index) return "tooOld";
  if (anchor.index > replica.commitIndex) return "uncommitted";
  const frontier = frontierAt(replica, anchor.index);
  if (frontier === null) return "compacted";
  return rootOf(frontier, replica.setup.treeHash) === anchor.logRoot ? "covered" : "otherLog";
}
