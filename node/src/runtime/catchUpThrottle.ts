/**
 * Halves a leader's rate of writes while a follower cannot catch up otherwise (protocol.md, 6.6).
 *
 * That happens when clients use all of the follower's processor or link. The time for it comes from a budget, so a
 * follower that is always too slow, or whose host makes it so, slows the cluster for a tenth of the time at most.
 */
import { lagBytesLimit, measureLag, neededAfter } from "../consensus/replication/lag.ts";
import type { BootKey, MemberId } from "../consensus/state/ids.ts";
import { asLeader, type Progress, type Replica } from "../consensus/state/replica.ts";
import type { Count, Log } from "./ports.ts";

export type CatchUpThrottle = {
  /** Call this several times a second. */
  sweep(): void;
  /** Call this for each batch of commands. @returns how long the next batch must wait */
  pauseAfter(bytes: number): number;
};

export type CatchUpThrottleOptions = { readonly log: Pick<Log, "info">; readonly count: Count };

/** A follower is helped when it lags by this part of the most that the leader keeps for it. */
const urgentShare = 1 / 2;
/** It is also helped when it has not made up a tenth of its lag within this time. */
const gainWithinMs = 10_000;
/** Slowing down does not help a follower whose log has stood still for this long. */
const standstillMs = 3_000;
/** Throttling begins only with `startMs` in the budget, because a moment of it would not help. */
const budgetRule = { maxMs: 60_000, startMs: 15_000, earnedPerMs: 1 / 9 };
/** Only a load that has been at least this high for this long is slowed down. By then its average has settled. */
const loadMin = { bytesPerMs: 2_000, forMs: 4_000 };
/** The rate of writes is averaged over about this time. */
const averageMs = 1_000;

type Lag = {
  readonly member: MemberId;
  readonly bytes: number;
  readonly index: number;
  readonly advancedMs: number;
  /** The lag when the follower last gained, and the time of that. */
  readonly gain: { readonly bytes: number; readonly atMs: number };
  /** While it gets a snapshot, its log stands still, and its lag grows. */
  readonly getsSnapshot: boolean;
};

export function createCatchUpThrottle(
  { log, count }: CatchUpThrottleOptions,
  readReplica: () => Replica,
): CatchUpThrottle {
  let lags = new Map<BootKey, Lag>();
  let episode: { readonly helped: BootKey; readonly bytesPerMsMax: number } | null = null;
  let budgetMs = budgetRule.maxMs;
  let sweptMs: number | null = null;
  let [bytesPerMs, newBytes, loadedMs] = [0, 0, 0];

  function account(elapsedMs: number): void {
    bytesPerMs = (bytesPerMs * averageMs + newBytes) / (averageMs + elapsedMs);
    newBytes = 0;
    loadedMs = episode === null && bytesPerMs >= loadMin.bytesPerMs ? loadedMs + elapsedMs : 0;
    const earnedMs = episode === null ? elapsedMs * budgetRule.earnedPerMs : -elapsedMs;
    budgetMs = Math.min(budgetMs + earnedMs, budgetRule.maxMs);
    if (episode !== null) count("catch_up_throttled_seconds_total", undefined, elapsedMs / 1_000);
  }

  return {
    sweep() {
      const replica = readReplica();
      account(replica.nowMs - (sweptMs ?? replica.nowMs));
      sweptMs = replica.nowMs;
      lags = listLags(replica, lags);
      if (episode !== null) {
        const lag = lags.get(episode.helped);
        const isLoaded = bytesPerMs >= episode.bytesPerMsMax / 2;
        if (budgetMs > 0 && isLoaded && lag !== undefined && isAdvancing(replica, lag)) return;
        episode = null;
        log.info({}, "writes are no longer slowed down");
      }
      if (budgetMs < budgetRule.startMs || loadedMs < loadMin.forMs) return;
      const found = [...lags].find(([, lag]) => needsHelp(replica, lag));
      if (found === undefined) return;
      const [helped, { member, bytes }] = found;
      episode = { helped, bytesPerMsMax: bytesPerMs / 2 };
      log.info({ member, lagBytes: bytes }, "slowing down writes, so that a member can catch up");
    },
    pauseAfter(bytes) {
      newBytes += bytes;
      return episode === null ? 0 : bytes / episode.bytesPerMsMax;
    },
  };
}

/** The followers that have not even been sent all committed entries, and for which the log is still kept. */
function listLags(replica: Replica, earlier: ReadonlyMap<BootKey, Lag>): Map<BootKey, Lag> {
  const lags = new Map<BootKey, Lag>();
  for (const [key, follower] of asLeader(replica)?.progress ?? []) {
    if (follower.nextIndex > replica.commitIndex) continue;
    const bytes = measureLag(replica, follower, replica.commitIndex);
    if (bytes !== null) lags.set(key, updateLag(replica, follower, bytes, earlier.get(key)));
  }
  return lags;
}

function updateLag({ nowMs }: Replica, follower: Progress, bytes: number, last?: Lag): Lag {
  const [index, getsSnapshot] = [neededAfter(follower), follower.transfer !== null];
  const isNew = last === undefined || last.getsSnapshot;
  const advancedMs = isNew || index > last.index ? nowMs : last.advancedMs;
  return {
    member: follower.boot.member,
    bytes,
    index,
    advancedMs: getsSnapshot ? follower.ackedMs : advancedMs,
    gain: isNew || bytes < 0.9 * last.gain.bytes ? { bytes, atMs: nowMs } : last.gain,
    getsSnapshot,
  };
}

function isAdvancing({ nowMs }: Replica, { advancedMs }: Lag): boolean {
  return nowMs - advancedMs < standstillMs;
}

function needsHelp(replica: Replica, lag: Lag): boolean {
  const isUrgent = lag.bytes > lagBytesLimit(replica.setup) * urgentShare;
  return isAdvancing(replica, lag) && (isUrgent || replica.nowMs - lag.gain.atMs >= gainWithinMs);
}
