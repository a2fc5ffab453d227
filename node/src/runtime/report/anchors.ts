/** What a member reports about anchors: that the next one is late, or that the members' logs lack the last one. */
import { isOvertaken } from "../../consensus/checkpoints/anchoredLog.ts";
import { lacksAnchor } from "../../consensus/checkpoints/anchors.ts";
import { listResponding } from "../../consensus/leadership/peers.ts";
import { quorumSize } from "../../consensus/state/quorum.ts";
import type { Replica, Rollback } from "../../consensus/state/replica.ts";

/**
 * By how much the time since the last anchor exceeds the interval, while entries wait for one. An urgent anchor, such as
 * one that the chain has dropped, is overdue from the start.
 *
 * @returns null if the cluster does not anchor
 */
export function measureAnchorOverdueMs(replica: Replica): number | null {
  const { setup, view, commitIndex, anchoring, nowMs } = replica;
  if (setup.anchorEveryMs === null || view === null) return null;
  const shownIndex = view.anchor?.index ?? 0;
  // An idle log ends with the anchored mark and its checkpoint.
  if (commitIndex <= shownIndex + 1) return 0;
  const intervalMs = Math.max(setup.anchorEveryMs, setup.checkpointMs);
  const urgentMs = shownIndex < anchoring.urgent.index ? nowMs - anchoring.urgent.sinceMs : 0;
  return Math.max(urgentMs, nowMs - anchoring.anchoredMs - intervalMs);
}

/** For a member without a leader. Only a leader compares the logs in full, so this goes by the members' reports. */
export function findReportedRollback(replica: Replica): Rollback | null {
  const { view, following } = replica;
  if (view === null || view.anchor === null) return null;
  if (following?.rollback != null) return following.rollback;
  const responding = listResponding(replica, view.roster);
  if (responding.length < quorumSize(view.roster.members.length)) return null;
  if (!responding.every((member) => lacksAnchor(replica, member))) return null;
  const lastIndex = Math.max(...responding.map(({ last }) => last.index));
  return { anchorIndex: view.anchor.index, lastIndex };
}

/** A log that only lags is overtaken too, but has committed nothing at the anchor's index. */
export function describeOwnFork(replica: Replica): string | null {
  const { view, membership, commitIndex } = replica;
  const anchorIndex = view?.anchor?.index ?? 0;
  if (!isOvertaken(replica, membership.beginning) || commitIndex < anchorIndex) return null;
  return (
    `an operator: the anchor at index ${anchorIndex} on the chain is of another log than this node's: ` +
    "once a member with that log runs, erase this node's data and restart it"
  );
}
