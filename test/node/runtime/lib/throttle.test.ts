import { expect, test, vi } from "vitest";
import { createThrottle } from "../../../../node/src/runtime/lib/throttle.ts";

test("a blocking task is followed by a pause of nine times its duration", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  const rests: number[] = [];
  const spare = createThrottle(async (ms) => void rests.push(ms));
  const taking = (ms: number) => spare(() => vi.advanceTimersByTime(ms));
  await taking(2);
  await taking(0);
  await taking(0);
  vi.useRealTimers();
  expect(rests).toEqual([18, 0]);
});

test("a failure affects only its caller, and calls beyond the queue limit are refused", async () => {
  const spare = createThrottle();
  const failing = spare(() => {
    throw new Error("no");
  });
  const others = Array.from({ length: 40 }, () =>
    spare(() => 1).catch((error) => error.fault.code),
  );
  await expect(failing).rejects.toThrow("no");
  const answers = await Promise.all(others);
  expect(answers.filter((one) => one === 1)).toHaveLength(31);
  expect(answers.filter((one) => one === "overloaded")).toHaveLength(9);
});
