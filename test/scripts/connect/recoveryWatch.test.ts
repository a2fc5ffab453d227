import { afterEach, expect, test, vi } from "vitest";
import { createRecoveryWatch } from "../../../scripts/connect/recoveryWatch.ts";

const get = vi.hoisted(() => vi.fn(() => Promise.reject(new Error("down"))));
vi.mock("../../../scripts/clusterAccess/request.ts", () => ({ get }));
afterEach(() => void vi.useRealTimers().restoreAllMocks());

test("a pause ends when the list changes, or when no member is healthy", async () => {
  vi.useFakeTimers();
  vi.spyOn(Math, "random").mockReturnValue(0.5);
  let healthyCount = 2;
  const watch = createRecoveryWatch(
    () => 1_000,
    () => healthyCount,
  );
  const check = () => watch.check(["https://127.0.0.1"], vi.fn());
  await watch.check([], vi.fn());
  await check();
  vi.advanceTimersByTime(2_000);
  await check();
  expect(get).toHaveBeenCalledTimes(1);
  healthyCount = 0;
  await check();
  expect(get).toHaveBeenCalledTimes(2);
});

test("a crowd checks a member that responds slowly less often", async () => {
  vi.useFakeTimers();
  vi.spyOn(Math, "random").mockReturnValue(0.5);
  get.mockClear().mockImplementationOnce(() => {
    vi.advanceTimersByTime(3_000);
    return Promise.reject(new Error("no response"));
  });
  const watch = createRecoveryWatch(
    () => 1_000,
    () => 0,
  );
  const counts: number[] = [];
  for (const pauseMs of [0, 8_000, 1_000, 1_000]) {
    vi.advanceTimersByTime(pauseMs);
    await watch.check(["https://127.0.0.1"], vi.fn());
    counts.push(get.mock.calls.length);
  }
  expect(counts).toEqual([1, 1, 2, 3]);
});
