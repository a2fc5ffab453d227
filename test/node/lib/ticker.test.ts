import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { createTicker, tickerMs } from "../../../node/src/lib/ticker.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

test("tasks share one timer, which ends with the last of them", () => {
  const [repeat, often, rarely] = [createTicker(), vi.fn(), vi.fn()];
  const [stopOften, stopRarely] = [repeat(100, often), repeat(500, rarely)];
  expect(vi.getTimerCount()).toBe(1);
  vi.advanceTimersByTime(10 * tickerMs);
  stopOften();
  stopOften();
  vi.advanceTimersByTime(10 * tickerMs);
  expect([often.mock.calls.length, rarely.mock.calls.length]).toEqual([10, 4]);
  stopRarely();
  expect(vi.getTimerCount()).toBe(0);
});

test("an interval that is shorter than a tick is kept", () => {
  const run = vi.fn();
  const stop = createTicker()(10, run);
  vi.advanceTimersByTime(50);
  stop();
  expect(run).toHaveBeenCalledTimes(5);
});

test("a busy event loop does not stretch an interval", () => {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  const run = vi.fn();
  const stop = createTicker()(18 * tickerMs, run);
  for (let turn = 0; turn < 20; turn += 1) {
    nowMs += 3 * tickerMs;
    vi.advanceTimersToNextTimer();
  }
  stop();
  clock.mockRestore();
  expect(run).toHaveBeenCalledTimes(3);
});
