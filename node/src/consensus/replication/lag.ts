/** How much of its log a leader keeps for followers that lag (protocol.md, 6.2). */

import { entryAt, type Log } from "../state/log.ts";
import { asLeader, type Progress, type Replica, type Setup } from "../state/replica.ts";

/** Approximate memory for an entry, in addition to its bytes. */
export const entryOverheadBytes = 1_024;
/** The log is kept for this many suspicion times after a follower's last progress. */
const progressTimeouts = 10;

/** Maximum size of the entries kept from before a snapshot, for followers that lag a little. */
export function retainedBytesLimit({ retainedBytesMax = 64 * 1_024 * 1_024 }: Setup): number {
  return retainedBytesMax;
}

/** Maximum memory for the entries that one follower lacks. */
export function lagBytesLimit(setup: Setup): number {
  return 2 * retainedBytesLimit(setup);
}

/** The follower needs the entries after this index. */
export function neededAfter({ transfer, matchIndex }: Progress): number {
  return transfer?.snapshot.at.index ?? matchIndex;
}

/** @returns the memory for the entries up to `last` that are kept for this follower; null if none are kept for it */
export function measureLag(replica: Replica, follower: Progress, last: number): number | null {
  if (replica.nowMs >= follower.keptUntilMs) return null;
  return measureEntries(replica.log, neededAfter(follower), last, lagBytesLimit(replica.setup));
}

/**
 * Entries are kept for a follower that makes progress, or else it would need one snapshot after another. A follower that
 * stands still, or is too far behind `index`, does need a snapshot, because the leader's log must fit in memory.
 */
export function oldestNeededIndex(replica: Replica, index: number): number {
  const followers = [...(asLeader(replica)?.progress.values() ?? [])];
  const kept = followers.filter((follower) => measureLag(replica, follower, index) !== null);
  return Math.min(...kept.map(neededAfter));
}

/** @returns until when the log is kept for this follower, after its ack of `matchIndex` */
export function extendRetention(
  { log, nowMs, setup }: Replica,
  follower: Progress,
  matchIndex: number,
): number {
  const isCatchingUp = matchIndex > follower.matchIndex && follower.nextIndex <= log.last.index;
  return isCatchingUp ? nowMs + setup.suspectAfterMs * progressTimeouts : follower.keptUntilMs;
}

/** @returns null if the log no longer holds all these entries, or they take more than `bytesMax` */
function measureEntries(log: Log, after: number, last: number, bytesMax: number): number | null {
  if (after < log.before.index) return null;
  let bytes = 0;
  for (let index = after + 1; index <= last; index += 1) {
    bytes += entryOverheadBytes + (entryAt(log, index)?.bytes.length ?? 0);
    if (bytes > bytesMax) return null;
  }
  return bytes;
}
