import { expect, test, vi } from "vitest";
import { createThrottle } from "../../../../node/src/runtime/lib/throttle.ts";

test("a blocking task is followed by a pause of nine times its duration", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  const pauses: number[] = [];
  const throttle = createThrottle(async (ms) => void pauses.push(ms));
  const runTask = (ms: number) => throttle(() => vi.advanceTimersByTime(ms));
  await runTask(2);
  await runTask(0);
  await runTask(0);
  vi.useRealTimers();
  expect(pauses).toEqual([18, 0]);
});

test("a failure affects only its caller, and calls beyond the queue limit are refused", async () => {
  const throttle = createThrottle();
  const failing = throttle(() => {
    throw new Error("no");
  });
  const others = Array.from({ length: 40 }, () =>
    throttle(() => 1).catch((error) => error.fault.code),
  );
  await expect(failing).rejects.toThrow("no");
  const results = await Promise.all(others);
  expect(results.filter((one) => one === 1)).toHaveLength(31);
  expect(results.filter((one) => one === "overloaded")).toHaveLength(9);
});
