/** What a member's own log proves about its leader, and about an anchor (protocol.md, 12.12). */
import { frontierAt } from "../../consensus/checkpoints/frontiers.ts";
import { rootOf } from "../../consensus/checkpoints/merkle.ts";
import { nameOfLog } from "../../consensus/state/beginning.ts";
import type { ContractView } from "../../consensus/state/contractView.ts";
import type { Hash } from "../../consensus/state/ids.ts";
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
 * - `uncommitted`: this member's committed log does not reach the anchor yet.
 */
export type Coverage = "covered" | "tooOld" | "uncommitted" | "otherLog";

/**
 * Whether the view's anchor covers the entry at `index` of this member's committed log.
 *
 * Under load, this member may compact the anchored entry before its block is mined, and then cannot compute the root. The
 * anchor's name decides instead, as in 17.2. No fork can pass that check: a quorum signs only committed entries, under a name
 * that hashes their own log's beginning (12.5, 17.7). A fork has another beginning, because one beginning has one committed log
 * (section 17). So the signers had committed the same entries as this member, up to the anchor.
 */
export function judgeCoverage(
  replica: Replica,
  view: Pick<ContractView, "anchor" | "beginnings"> | null,
  index: number,
): Coverage {
  if (view?.anchor == null || view.anchor.index < index) return "tooOld";
  const { anchor, beginnings } = view;
  const { commitIndex, membership, setup } = replica;
  if (anchor.index > commitIndex) return "uncommitted";
  const frontier = frontierAt(replica, anchor.index);
  const isOwnName = (newest: Hash) =>
    nameOfLog(newest, membership.beginning, setup.digest) === anchor.beginning;
  const isOwn =
    frontier === null
      ? beginnings.some(isOwnName)
      : rootOf(frontier, setup.treeHash) === anchor.logRoot;
  return isOwn ? "covered" : "otherLog";
}
