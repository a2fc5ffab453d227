import { expect, test } from "vitest";
import {
  type CallOutcome,
  createConcurrencyLimit,
} from "../../../../node/src/http/load/concurrencyLimit.ts";

const limits = { callsMin: 4, callsInitial: 100, callsMax: 200, targetMs: 50, intervalMs: 10 };

function open() {
  const clock = { nowMs: 0 };
  const window = createConcurrencyLimit(limits, () => clock.nowMs);
  /** One call that is an interval of its own. */
  const call = (waitMs: number, outcome: CallOutcome = "completed") => {
    const sinceMs = clock.nowMs;
    window.start();
    clock.nowMs += Math.max(waitMs, limits.intervalMs);
    window.end(clock.nowMs - waitMs, outcome);
    return sinceMs;
  };
  const fill = () => {
    while (window.hasCapacity()) window.start();
  };
  return { clock, window, call, fill };
}

test("no more calls than the limit are in flight at once", () => {
  const { window, fill } = open();
  fill();
  expect(window.inFlight()).toBe(limits.callsInitial);
  window.end(0, "completed");
  expect(window.hasCapacity()).toBe(true);
});

test("a persistent queue lowers the concurrency limit, down to its minimum", () => {
  const { window, call } = open();
  call(60);
  expect(window.allowed()).toBe(80);
  for (let each = 0; each < 50; each++) call(60);
  expect(window.allowed()).toBe(limits.callsMin);
});

test("one fast call in an interval keeps the concurrency limit from being lowered", () => {
  const { clock, window } = open();
  for (const _ of [1, 2]) window.start();
  clock.nowMs = 5;
  window.end(4, "completed");
  clock.nowMs = 200;
  window.end(0, "completed");
  expect(window.allowed()).toBe(limits.callsInitial);
});

test("time spent waiting for a new leader does not lower the concurrency limit, but queueing in the same interval does", () => {
  const { clock, window, call } = open();
  call(60, "leaderless");
  expect(window.allowed()).toBe(limits.callsInitial);
  for (const _ of [1, 2]) window.start();
  window.end(clock.nowMs, "leaderless");
  clock.nowMs += 60;
  window.end(clock.nowMs - 60, "completed");
  expect(window.allowed()).toBe(80);
});

test("an overloaded leader lowers the concurrency limit, however quickly it refuses calls", () => {
  const { window, call } = open();
  call(1, "overloaded");
  expect(window.allowed()).toBe(80);
});

test("the concurrency limit rises again only while calls are refused and there is no persistent queue", () => {
  const { window, call, fill } = open();
  call(60);
  const narrowed = window.allowed();
  call(1);
  expect(window.allowed()).toBe(narrowed);
  fill();
  window.end(0, "completed");
  call(1);
  const widened = window.allowed();
  expect(widened).toBeGreaterThan(narrowed);
  for (let each = 0; each < 50; each++) {
    fill();
    window.end(0, "completed");
    call(1);
  }
  expect(window.allowed()).toBe(limits.callsMax);
});

test("an interval without completed calls leaves the concurrency limit unchanged", () => {
  const { clock, window } = open();
  clock.nowMs = 1_000;
  expect(window.allowed()).toBe(limits.callsInitial);
  window.start();
  window.end(999, "completed");
  expect(window.allowed()).toBe(limits.callsInitial);
});
