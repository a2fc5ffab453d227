import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { collectWhenFirstIdle } from "../../../node/src/telemetry/firstCollection.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function setUp() {
  const load = { cpuMs: 0, heapBytes: 50e6, loopDelayMs: 1 };
  const collect = vi.fn(async () => undefined);
  collectWhenFirstIdle(() => ({ ...load }), collect);
  function collectionsAfter(change: Partial<typeof load>): number {
    Object.assign(load, change);
    vi.advanceTimersToNextTimer();
    return collect.mock.calls.length;
  }
  return collectionsAfter;
}

test("the heap is garbage-collected once after start-up, when neither the node nor its machine is busy", () => {
  const collectionsAfter = setUp();
  expect(collectionsAfter({ cpuMs: 9_000 })).toBe(0);
  expect(collectionsAfter({ loopDelayMs: 400 })).toBe(0);
  expect(collectionsAfter({ loopDelayMs: 1 })).toBe(1);
  expect(vi.getTimerCount()).toBe(0);
});

test("a large heap is not garbage-collected after start-up", () => {
  expect(setUp()({ heapBytes: 500e6 })).toBe(0);
  expect(vi.getTimerCount()).toBe(0);
});
