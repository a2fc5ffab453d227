/** Logs once in each term that this member follows a serving leader and counts towards its quorum. */
import type { Replica } from "../../consensus/state/replica.ts";
import { findServingLeader } from "../calls/currentLeader.ts";
import type { Log } from "../ports.ts";

export function createFollowerLog(log: Log, getReplica: () => Replica): { sweep(): void } {
  let lastTerm: number | null = null;

  function sweep(): void {
    const replica = getReplica();
    const leader = findServingLeader(replica);
    if (leader === null || leader.term === lastTerm || replica.status === "recovering") return;
    const rejoined = lastTerm === null && !replica.registered;
    lastTerm = leader.term;
    if (leader.isSelf) return;
    const fields = { event: "following", leader: leader.member, term: leader.term, rejoined };
    log.info(fields, "following the leader");
  }

  return { sweep };
}
