import { expect, test } from "vitest";
import { createServingClock } from "../../../../node/src/runtime/lib/servingClock.ts";

/** A leader that has served for ten seconds. It reads its clock ten times a second. */
function startLeader(heartbeatMs = 100) {
  let [realMs, confirmedMs] = [500, 500];
  const clock = createServingClock({
    readRealMs: () => realMs,
    readUnconfirmedMs: () => realMs - confirmedMs,
    heartbeatMs,
  });
  function pass(ms: number, hasQuorum: boolean): void {
    for (const endMs = realMs + ms; realMs < endMs; clock.nowMs()) {
      realMs += 100;
      if (hasQuorum) confirmedMs = realMs;
    }
  }
  pass(10_000, true);
  return {
    clock,
    serve: (ms: number) => pass(ms, true),
    loseQuorum: (ms: number) => pass(ms, false),
    pause(ms: number) {
      realMs += ms;
      confirmedMs = realMs;
      clock.nowMs();
    },
  };
}

test("the clock and its cutoff follow real time while a quorum confirms the leader", () => {
  const { clock } = startLeader();
  expect([clock.nowMs(), clock.cutoffMs()]).toEqual([10_000, 10_000]);
  expect(clock.toRealMs(12_000)).toBe(12_500);
});

test("a pause of the process is not counted", () => {
  const { clock, pause } = startLeader();
  pause(1_000);
  expect(clock.nowMs()).toBe(11_000);
  pause(8_000);
  expect(clock.nowMs()).toBe(11_000);
  expect(clock.toRealMs(12_000)).toBe(20_500);
});

test("without a quorum the cutoff stops at once, and the clock after a second", () => {
  const { clock, loseQuorum } = startLeader();
  loseQuorum(60_000);
  expect([clock.nowMs(), clock.cutoffMs()]).toEqual([11_000, 10_000]);
});

test("a deadline that was close when an outage began passes three seconds after its end", () => {
  const { clock, loseQuorum, serve } = startLeader();
  loseQuorum(5_000);
  serve(2_000);
  expect(clock.cutoffMs()).toBeLessThanOrEqual(10_100);
  serve(1_000);
  expect(clock.cutoffMs()).toBe(clock.nowMs());
});

test("deadlines pass although the quorum is lost again and again", () => {
  const { clock, loseQuorum, serve } = startLeader();
  for (let count = 0; count < 20; count += 1) {
    const beforeMs = clock.cutoffMs();
    loseQuorum(2_000);
    serve(100);
    expect(clock.cutoffMs()).toBeGreaterThanOrEqual(beforeMs);
  }
  expect(clock.cutoffMs()).toBeGreaterThan(20_000);
});

test("the time between rare heartbeats is not an outage", () => {
  const { clock, loseQuorum, serve } = startLeader(2_000);
  loseQuorum(1_900);
  serve(100);
  expect(clock.cutoffMs()).toBe(12_000);
});

test("the served part of a period leaves out its outages, and the time before the start", () => {
  const { clock, pause, serve } = startLeader();
  pause(20_000);
  serve(5_000);
  const periods = [0, 4_000, 15_000, 27_000, 90_000];
  expect(periods.map(clock.servedMsInLast)).toEqual([0, 4_000, 5_000, 7_000, 15_000]);
});
