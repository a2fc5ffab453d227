/**
 * Bounds what an outage costs (protocol.md, 8.20).
 *
 * A member counts the mandates that it has helped to end, separately for each situation. After a few, it acts only once
 * the situation has lasted for a time that doubles with each. So a fault that stays costs the logarithm of its length,
 * and one that comes and goes costs nothing more once the wait outlasts it. A new situation has no wait,
 * unless the member has failed in many others.
 */
import type { ColdStart } from "../effect.ts";
import type { ContractView } from "../state/contractView.ts";
import { quorumSize } from "../state/quorum.ts";
import type { Replica } from "../state/replica.ts";
import type { Backoff } from "../state/suspicion.ts";
import { listResponding } from "./peers.ts";

/** An `election` is a vote of no confidence, or a resignation. */
type Remedy = "election" | ColdStart;

/** An attempt after a leader has served probably helps, so more of these are free. */
const attemptsWithoutWait = { afterService: 20, other: 6, total: 32 } as const;
/** A leader may serve briefly during an outage, so the counts are cleared only once it has served for this long. */
const calmMs = 600_000;
/** For counts that say nothing of the present situation: the total, and the cold starts on the contract. */
const blindDoublingsMax = 8;

/** Call this with each report. It sums the members up in numbers, so that there are few different situations. */
export function recordSituation(replica: Replica): Replica {
  const { view, backoff, setup, awakeMs } = replica;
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
  const isServed = awakeMs - findServedMs(replica, view) <= setup.suspectAfterMs;
  const calmAwakeMs = isServed ? backoff.calmAwakeMs : awakeMs;
  const updated: Backoff = {
    ...backoff,
    situation,
    boots,
    sinceAwakeMs: isSame ? backoff.sinceAwakeMs : awakeMs,
    cutOffAwakeMs: reach < quorumSize(members.length) ? awakeMs : backoff.cutOffAwakeMs,
    calmAwakeMs,
    counts: awakeMs - calmAwakeMs > calmMs ? new Map() : backoff.counts,
  };
  return { ...replica, backoff: updated };
}

export function isBackingOff(replica: Replica, view: ContractView, remedy: Remedy): boolean {
  const { key, sinceMs } = describeAttempt(replica, view, remedy);
  const recorded = remedy === "election" ? 0 : countFailedColdStarts(view, remedy);
  const free = key === "served" ? attemptsWithoutWait.afterService : attemptsWithoutWait.other;
  const { counts } = replica.backoff;
  const total = [...counts.values()].reduce((sum, count) => sum + count, 0);
  const doublings = Math.max(
    Math.max(counts.get(key) ?? 0, recorded) - free,
    Math.min(total - attemptsWithoutWait.total, blindDoublingsMax),
  );
  const waitMs = replica.setup.suspectAfterMs * 2 ** doublings;
  return doublings >= 0 && replica.awakeMs - sinceMs < waitMs;
}

/** The attempt counts only once the mandate ends, so a chain that is down makes no wait longer. */
export function recordAttempt(replica: Replica, view: ContractView, remedy: Remedy): Replica {
  const attempt = describeAttempt(replica, view, remedy).key;
  return { ...replica, backoff: { ...replica.backoff, attempt } };
}

/** Call this when a mandate ends. */
export function countAttempt({ backoff, awakeMs }: Replica): Backoff {
  const { attempt } = backoff;
  const counts = new Map(backoff.counts);
  if (attempt !== null) counts.set(attempt, (counts.get(attempt) ?? 0) + 1);
  return { ...backoff, counts, attempt: null, sinceAwakeMs: awakeMs, calmAwakeMs: awakeMs };
}

/** The key under which an attempt counts, and since when its situation has lasted. */
function describeAttempt(replica: Replica, view: ContractView, remedy: Remedy) {
  const { cutOffAwakeMs, sinceAwakeMs, situation } = replica.backoff;
  const servedMs = findServedMs(replica, view);
  if (cutOffAwakeMs >= Math.max(servedMs, replica.suspicion.mandateSeenAwakeMs))
    return { key: "reconnected", sinceMs: cutOffAwakeMs };
  if (remedy !== "election") return { key: remedy.kind, sinceMs: sinceAwakeMs };
  if (Number.isFinite(servedMs)) return { key: "served", sinceMs: servedMs };
  return { key: situation, sinceMs: sinceAwakeMs };
}

/** When this mandate's leader was last known to serve, on the `awakeMs` clock. */
function findServedMs({ following, leadership }: Replica, view: ContractView): number {
  if (leadership?.stage === "active") return leadership.quorumAwakeMs;
  const isFollowing = following?.mandate === view.mandate && following.active;
  return isFollowing ? following.heardAwakeMs : Number.NEGATIVE_INFINITY;
}

/** A leader that restarts forgets its counts, but the contract lists the cold starts that the greatest log lacks. */
function countFailedColdStarts({ beginnings }: ContractView, { former }: ColdStart): number {
  const later = beginnings.includes(former)
    ? beginnings.length - 1 - beginnings.indexOf(former)
    : 0;
  return Math.min(later, attemptsWithoutWait.other + blindDoublingsMax);
}
