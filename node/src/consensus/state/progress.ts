/** Creates and drops a leader's record of the replication progress of one follower boot. */
import type { BootKey } from "./ids.ts";
import { asLeader, type Peer, type Progress, type Replica } from "./replica.ts";

/** The initial value assumes a follower that is up to date. */
export function initialProgress(replica: Replica, { boot, report }: Peer): Progress {
  return {
    boot,
    status: report?.status ?? "recovering",
    matchIndex: 0,
    nextIndex: replica.log.last.index + 1,
    mode: "stream",
    round: 0,
    inFlight: [],
    windowGrowth: 0,
    sentMs: replica.nowMs,
    ackedMs: Number.NEGATIVE_INFINITY,
    transfer: null,
    keptUntilMs: Number.NEGATIVE_INFINITY,
  };
}

/** A boot that lost its connection may return with a different log position, so its progress is reset. */
export function dropProgress(replica: Replica, key: BootKey): Replica {
  const leadership = asLeader(replica);
  if (leadership === null || !leadership.progress.has(key)) return replica;
  const progress = new Map(leadership.progress);
  progress.delete(key);
  return { ...replica, leadership: { ...leadership, progress } };
}
