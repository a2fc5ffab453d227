import { expect, test } from "vitest";
import { createAwakeClock } from "../../../../node/src/runtime/lib/awakeClock.ts";

test("the awake clock follows real time, but excludes time in which the process was paused", () => {
  let realMs = 500;
  const clock = createAwakeClock(() => realMs);
  const readings = [600, 1_600, 9_600, 9_700].map((atMs) => {
    realMs = atMs;
    return clock.nowMs();
  });
  expect(readings).toEqual([600, 1_600, 1_600, 1_700]);
  expect(clock.toRealMs(2_000)).toBe(10_000);
  realMs = 20_700;
  expect(clock.toRealMs(2_000)).toBe(21_000);
});
