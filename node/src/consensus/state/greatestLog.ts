/**
 * Chooses the log to continue from (protocol.md, 4.9 and 10.12).
 *
 * Normally that is the greatest log by Raft's order. But a host that once formed a quorum by itself may have kept a
 * process from that time, and can raise that process's term at will. Its log lacks the cold start that replaced it, and
 * the other logs show that this cold start was committed. Only the logs decide which beginning came first, because a
 * leader's view may be false.
 */
import type { Hash } from "./ids.ts";
import { isGreater, type Position } from "./log.ts";

export type LogSummary = {
  readonly last: Position;
  readonly beginning: Hash;
  /** See `Membership`. */
  readonly superseded?: readonly Hash[];
};

/** @param logs at least one log. If several logs are equal, the first is chosen. */
export function greatestLog<Log extends LogSummary>(logs: readonly Log[]): Log {
  const greatest = logs.reduce((a, b) => (isGreater(b.last, a.last) ? b : a));
  const later = new Set(
    logs.filter((log) => supersedes(log, greatest)).map((log) => log.beginning),
  );
  // Only a log with one of these later beginnings can win. Any other log may lack entries that both the greatest log
  // and the superseding log have committed.
  return later.size === 0 ? greatest : greatestLog(logs.filter((log) => later.has(log.beginning)));
}

/** True if `log` shows that a cold start was committed after the beginning of `other`. */
export function supersedes(log: LogSummary, other: Pick<LogSummary, "beginning">): boolean {
  return log.beginning !== other.beginning && log.superseded?.includes(other.beginning) === true;
}
