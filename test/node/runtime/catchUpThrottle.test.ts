/** protocol.md, 6.6: clients that write 10 MB a second, and one follower whose speed each test chooses. */
import { expect, test } from "vitest";
import { entryOverheadBytes } from "../../../node/src/consensus/replication/lag.ts";
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import { origin } from "../../../node/src/consensus/state/log.ts";
import type { Progress, Replica } from "../../../node/src/consensus/state/replica.ts";
import { createCatchUpThrottle } from "../../../node/src/runtime/catchUpThrottle.ts";
import { c } from "../consensus/boots.ts";

const entryBytes = 100_000;
const entry = { bytes: new Uint8Array(entryBytes - entryOverheadBytes) } as Entry;
const stepMs = 100;
const entriesPerStep = 10;

type Follower = {
  /** Entries per step. */
  readonly speed: number;
  readonly behind: number;
  /** Until then it fetches a snapshot, and takes no entries. */
  readonly snapshotMs?: number;
  readonly isSilent?: boolean;
  /** The clients stop at this time. */
  readonly idleMs?: number;
};

/** The follower starts after ten seconds of writes. One that falls out of the log starts again, as after a snapshot. */
function play(durationMs: number, follower: Follower) {
  const { speed, behind, snapshotMs = 0, isSilent = false, idleMs = durationMs } = follower;
  const sharedEntries: Entry[] = [];
  const seen = { throttledMs: 0, fewestEntries: entriesPerStep, lostLogCount: 0 };
  let [nowMs, matchIndex, pausedUntilMs] = [-10_000, 0, Number.NEGATIVE_INFINITY];
  const describeFollower = () =>
    ({
      boot: c,
      matchIndex,
      nextIndex: matchIndex + 1,
      ackedMs: isSilent ? 0 : nowMs,
      keptUntilMs: Number.POSITIVE_INFINITY,
      transfer: nowMs < snapshotMs ? { snapshot: { at: { index: matchIndex } } } : null,
    }) as Progress;
  const describeLeader = () => {
    const progress = new Map(nowMs < 0 ? [] : [[c.bootKey, describeFollower()]]);
    const commitIndex = sharedEntries.length;
    const log = { before: origin, last: { ...origin, index: commitIndex }, sharedEntries };
    const leadership = { stage: "active", progress };
    return { nowMs, setup: {}, commitIndex, log, leadership } as unknown as Replica;
  };
  const count = (_name: string, _labels: unknown, seconds = 0) => {
    seen.throttledMs += Math.round(seconds * 1_000);
  };
  const throttle = createCatchUpThrottle({ log: { info: () => undefined }, count }, describeLeader);
  for (; nowMs < durationMs; nowMs += stepMs) {
    const before = sharedEntries.length;
    for (let atMs = nowMs; atMs < nowMs + stepMs; atMs += stepMs / entriesPerStep) {
      if (atMs < pausedUntilMs || atMs >= idleMs) continue;
      sharedEntries.push(entry);
      pausedUntilMs = atMs + Math.round(throttle.pauseAfter(entryBytes));
    }
    seen.fewestEntries = Math.min(seen.fewestEntries, sharedEntries.length - before);
    const isLost = nowMs > 0 && (sharedEntries.length - matchIndex) * entryBytes > 128 * 2 ** 20;
    if (isLost) seen.lostLogCount += 1;
    if (nowMs === 0 || isLost) matchIndex = sharedEntries.length - behind;
    else if (nowMs >= snapshotMs) matchIndex = Math.min(matchIndex + speed, sharedEntries.length);
    throttle.sweep();
  }
  return { ...seen, behind: sharedEntries.length - matchIndex };
}

test("6.6 writes are not slowed down for a follower that gains by itself", () => {
  expect(play(60_000, { speed: 12, behind: 500 })).toMatchObject({ throttledMs: 0, behind: 0 });
});

test("6.6 a follower that is only as fast as the clients catches up, while they get half of their rate", () => {
  expect(play(30_000, { speed: 10, behind: 400 })).toMatchObject({ behind: 0, fewestEntries: 5 });
});

test("6.6 a follower needs no second snapshot if the first takes longer than the log would last", () => {
  const seen = play(60_000, { speed: 12, behind: 10, snapshotMs: 17_000 });
  expect(seen).toMatchObject({ behind: 0, lostLogCount: 0 });
});

test("6.6 a follower that is always too slow has writes slowed down for a tenth of the time", () => {
  const { throttledMs, fewestEntries } = play(1_800_000, { speed: 4, behind: 10 });
  expect(throttledMs).toBeGreaterThan(60_000);
  expect(throttledMs).toBeLessThanOrEqual(60_000 + 180_000);
  expect(fewestEntries).toBe(5);
});

test("6.6 an idle leader is not throttled, so that a later burst is not limited by its low rate", () => {
  expect(play(30_000, { speed: 1, behind: 800, idleMs: -5_000 }).throttledMs).toBe(0);
  expect(play(30_000, { speed: 1, behind: 800, idleMs: 2_000 }).throttledMs).toBeLessThan(4_000);
});

test.each([
  { name: "whose log stands still", speed: 0, behind: 10 },
  { name: "that fell silent", speed: 0, behind: 10, snapshotMs: 60_000, isSilent: true },
])("6.6 writes are not slowed down for a follower $name", (follower) => {
  expect(play(12_000, follower).throttledMs).toBe(0);
});
