import { expect, test } from "vitest";
import { defaultLimits } from "../../../node/src/transport/limits.ts";
import { createRepeatBudget } from "../../../node/src/transport/repeatBudget.ts";

/** For each of twenty stalls, the time in which no heartbeats are repeated. */
function measureSilences(stallMs: number, betweenMs: number): readonly number[] {
  const budget = createRepeatBudget(defaultLimits);
  let nowMs = 0;
  return Array.from({ length: 20 }, () => {
    nowMs += betweenMs;
    const allowedMs = budget.onTurn(nowMs, 0);
    nowMs += stallMs;
    budget.onTurn(nowMs, stallMs);
    return Math.max(0, stallMs - allowedMs);
  });
}

test("a leader that stalls for half of the time stops sending heartbeats by its fourth stall", () => {
  const silences = measureSilences(2_000, 2_000);
  expect(silences.slice(0, 2)).toEqual([0, 0]);
  expect(Math.min(...silences.slice(3))).toBeGreaterThan(1_000);
});

test("repeated heartbeats cover one long stall per minute, but only for three seconds", () => {
  expect(new Set(measureSilences(3_500, 60_000))).toEqual(new Set([500]));
});

test("stalls that are too short to depose a leader do not use up the budget for repeated heartbeats", () => {
  expect(new Set(measureSilences(900, 100))).toEqual(new Set([0]));
});
