/**
 * Keeps logs with different beginnings apart (protocol.md, 17.5 to 17.8).
 *
 * If a quorum's hosts are bad, several logs can run at once, and one boot can be led from one to another and back. Each
 * log is safe by Raft's argument only if what the boot did in the others counts for nothing there.
 */
import type { Entry } from "./entry.ts";
import type { Hash } from "./ids.ts";
import { isGreater } from "./log.ts";
import type { OpenMembership } from "./membership.ts";
import type { Replica } from "./replica.ts";

/** Call this before the log may be cut for one with this beginning. */
export function recordLogLeft(replica: Replica, beginning: Hash): Replica {
  const { membership, log, leftAt } = replica;
  if (beginning === membership.beginning || !isGreater(log.last, leftAt)) return replica;
  // A damaged disk may hold entries above its promise, and no leader might ever reach these.
  const isReachable = log.last.term <= (replica.promised?.term ?? 0);
  return isReachable ? { ...replica, leftAt: log.last } : replica;
}

/** True while a promise of this boot could hide entries that it acknowledged before it changed logs. */
export function isBehindLogLeft({ leftAt, log }: Replica): boolean {
  return isGreater(leftAt, log.last);
}

/** True if the log up to `matchIndex` has the leader's beginning. Only then may it take the leader's commit index. */
export function hasReachedBeginning(
  { membership }: Replica,
  beginning: Hash,
  matchIndex: number,
): boolean {
  return membership.beginning === beginning && matchIndex >= membership.coldIndex;
}

/** How far a promise shows the adopted log to be committed. It says nothing about a beginning that its own log lacks. */
export function findProvedCommitIndex(
  adopted: OpenMembership,
  { beginning, commitIndex }: { readonly beginning: Hash; readonly commitIndex: number },
): number {
  if (beginning === adopted.beginning) return commitIndex;
  return Math.min(commitIndex, adopted.coldIndex - 1);
}

/** Call this before the commit index moves past `entries`. */
export function recordInherited(replica: Replica, entries: readonly Entry[]): Replica {
  const { commitIndex, membership, inherited } = replica;
  if (commitIndex >= membership.coldIndex) return replica;
  const start = entries.findLast(({ body }) => body.kind === "term-start" && body.cold);
  if (start === undefined) return replica;
  return { ...replica, inherited: [...inherited, { after: commitIndex, before: start.index }] };
}
