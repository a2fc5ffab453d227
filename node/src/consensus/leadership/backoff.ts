/**
 * Bounds what an outage costs (protocol.md, 8.20).
 *
 * A member counts the mandates that it has helped to end, separately for each situation. After a few, it acts only once
 * the situation has lasted for a time that doubles with each. So a fault that stays costs the logarithm of its length,
 * and one that comes and goes costs nothing more once the wait outlasts it. A new situation has no wait.
 */
import type { ContractView } from "../state/contractView.ts";
import { quorumSize } from "../state/quorum.ts";
import type { Replica } from "../state/replica.ts";
import type { Backoff } from "../state/suspicion.ts";
import { listResponding } from "./peers.ts";

/** An `election` is a vote of no confidence, or a resignation. */
type Remedy = "election" | "cold-start";

/** An attempt after a leader has served probably helps, so more of these are free. */
const attemptsWithoutWait = { afterService: 20, other: 6 } as const;
const calmMs = 600_000;
/** Older releases may have left any number of failed cold starts on the contract. */
const recordedFailuresMax = attemptsWithoutWait.other + 8;

/** Call this with each report. It sums the members up in numbers, so that there are few different situations. */
export function recordSituation(replica: Replica): Replica {
  const { view, backoff, suspicion, setup, awakeMs } = replica;
  if (view === null) return replica;
  const { members } = view.roster;
  const responding = listResponding(replica, view.roster);
  const heardByPeers = responding
    .filter(({ boot }) => boot.member !== setup.self.member)
    .map(({ silent }) => members.filter(({ id }) => !silent.includes(id)).length);
  const reach = Math.max(responding.length, ...heardByPeers);
  const leaderResponds = responding.some(({ boot }) => boot.member === view.leader);
  const normal = responding.filter(({ status }) => status === "normal");
  const situation = `${leaderResponds} ${normal.length} ${reach}`;
  const boots = responding.map(({ boot }) => boot.bootKey).join();
  const isSame = situation === backoff.situation && boots === backoff.boots;
  const isCutOff = reach < quorumSize(members.length);
  const updated = {
    ...backoff,
    situation,
    boots,
    sinceAwakeMs: isSame ? backoff.sinceAwakeMs : awakeMs,
    cutOffAwakeMs: isCutOff ? awakeMs : backoff.cutOffAwakeMs,
    calmAwakeMs: isCutOff || suspicion.cause !== null ? awakeMs : backoff.calmAwakeMs,
  };
  const isCalm = awakeMs - updated.calmAwakeMs > calmMs;
  const counts = new Map([...backoff.counts].filter(([key]) => !isCalm || !isRecurring(key)));
  return { ...replica, backoff: { ...updated, counts } };
}

export function isBackingOff(replica: Replica, view: ContractView, remedy: Remedy): boolean {
  const { key, sinceMs } = describeAttempt(replica, view, remedy);
  const recorded = remedy === "cold-start" ? countFailedColdStarts(replica, view) : 0;
  const free = key === "served" ? attemptsWithoutWait.afterService : attemptsWithoutWait.other;
  const doublings = Math.max(replica.backoff.counts.get(key) ?? 0, recorded) - free;
  return (
    doublings >= 0 && replica.awakeMs - sinceMs < replica.setup.suspectAfterMs * 2 ** doublings
  );
}

/** The attempt counts only once the mandate ends, so a chain that is down makes no wait longer. */
export function recordAttempt(replica: Replica, view: ContractView, remedy: Remedy): Replica {
  const attempt = describeAttempt(replica, view, remedy).key;
  return { ...replica, backoff: { ...replica.backoff, attempt } };
}

/** Call this when a mandate ends. */
export function countAttempt({ backoff, awakeMs }: Replica, hasServed: boolean): Backoff {
  const { attempt } = backoff;
  const counts = new Map([...backoff.counts].filter(([key]) => !hasServed || isRecurring(key)));
  if (attempt !== null) counts.set(attempt, (counts.get(attempt) ?? 0) + 1);
  return { ...backoff, counts, attempt: null, sinceAwakeMs: awakeMs, calmAwakeMs: awakeMs };
}

/** The key under which an attempt counts, and since when its situation has lasted. */
function describeAttempt(replica: Replica, view: ContractView, remedy: Remedy) {
  const { backoff, suspicion, following, leadership } = replica;
  const isFollowing = following?.mandate === view.mandate && following.active;
  const servedMs = isFollowing ? following.heardAwakeMs : (leadership?.quorumAwakeMs ?? 0);
  if (backoff.cutOffAwakeMs >= Math.max(servedMs, suspicion.mandateSeenAwakeMs))
    return { key: "reconnected", sinceMs: backoff.cutOffAwakeMs };
  if (isFollowing || leadership?.stage === "active") return { key: "served", sinceMs: servedMs };
  return { key: remedy === "election" ? backoff.situation : remedy, sinceMs: backoff.sinceAwakeMs };
}

/** Leaders serve briefly in these situations, so only `calmMs` without any trouble clears their counts. */
function isRecurring(key: string): boolean {
  return key === "reconnected" || key === "served";
}

/** A leader that restarts forgets its counts, but the contract lists the cold starts that its log lacks. */
function countFailedColdStarts({ membership }: Replica, view: ContractView): number {
  if (view.coldMandate !== view.mandate) return 0;
  const later = view.beginnings.length - 1 - view.beginnings.indexOf(membership.beginning);
  return Math.min(later, recordedFailuresMax);
}
