/**
 * Halves a leader's rate of writes while a follower cannot catch up otherwise (protocol.md, 6.6).
 *
 * That happens when clients use all of the follower's processor or link. The time for it comes from a budget, so a
 * follower that is always too slow, or whose host makes it so, costs the cluster a twentieth of its writes at most.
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
const bytesPerMsMin = 1_000;
/** The rate of writes is averaged over about this time. */
const averageMs = 2_000;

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
  let helped: BootKey | null = null;
  let budgetMs = budgetRule.maxMs;
  let sweptMs: number | null = null;
  /** `bytesPerMs` stays as it was while the leader is throttled. */
  let [bytesPerMs, newBytes] = [0, 0];

  function account(elapsedMs: number): void {
    if (helped === null) {
      budgetMs = Math.min(budgetMs + elapsedMs * budgetRule.earnedPerMs, budgetRule.maxMs);
      bytesPerMs = (bytesPerMs * averageMs + newBytes) / (averageMs + elapsedMs);
    } else {
      budgetMs -= elapsedMs;
      count("catch_up_throttled_seconds_total", undefined, elapsedMs / 1_000);
    }
    newBytes = 0;
  }

  return {
    sweep() {
      const replica = readReplica();
      account(replica.nowMs - (sweptMs ?? replica.nowMs));
      sweptMs = replica.nowMs;
      lags = listLags(replica, lags);
      if (helped !== null) {
        const lag = lags.get(helped);
        if (budgetMs > 0 && lag !== undefined && isAdvancing(replica, lag)) return;
        helped = null;
        log.info({}, "writes are no longer slowed down");
      }
      const found = [...lags].find(([, lag]) => needsHelp(replica, lag));
      if (found === undefined || budgetMs < budgetRule.startMs) return;
      const [key, { member, bytes }] = found;
      helped = key;
      log.info({ member, lagBytes: bytes }, "slowing down writes, so that a member can catch up");
    },
    pauseAfter(bytes) {
      newBytes += bytes;
      return helped === null ? 0 : bytes / Math.max(bytesPerMs / 2, bytesPerMsMin);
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
