import { afterEach, expect, test, vi } from "vitest";
import { createSchedule, regularEveryMs } from "../../../scripts/connect/schedule.ts";

afterEach(() => void vi.useRealTimers().restoreAllMocks());

/** A sidecar in the middle of the crowd. */
function start({
  crowdSize = 1_000,
  pauseMs = regularEveryMs,
  healthyCount = 2,
  failsAfterMs = 0,
}) {
  vi.useFakeTimers();
  vi.spyOn(Math, "random").mockReturnValue(0.5);
  const seconds: number[] = [];
  const schedule = createSchedule({
    async verify() {
      seconds.push(performance.now() / 1_000);
      if (failsAfterMs > 0) await new Promise((resolve) => setTimeout(resolve, failsAfterMs));
      return failsAfterMs === 0;
    },
    pauseMs: () => pauseMs,
    crowdSize: () => crowdSize,
    countHealthy: () => healthyCount,
  });
  setInterval(schedule.verifyIfDue, 1_000);
  return { schedule, seconds };
}

test.each([
  [{ crowdSize: 3 }, 0],
  [{ crowdSize: 1_000 }, 74],
  [{ crowdSize: 1_000_000 }, 74],
  [{ healthyCount: 1 }, 14],
  [{ healthyCount: 0 }, 0],
])("with %o, a requested verification runs after %i s", async (options, second) => {
  const { schedule, seconds } = start(options);
  schedule.request();
  await vi.advanceTimersByTimeAsync(100_000);
  expect(seconds).toEqual([second]);
});

test("in a crowd, the first regular verification is early, and none is late", async () => {
  const { seconds } = start({});
  await vi.advanceTimersByTimeAsync(800_000);
  expect(seconds).toEqual([150, 450, 750]);
});

test.each([2, 0])(
  "with %i healthy members, a crowd repeats a verification less often",
  async (healthyCount) => {
    const { seconds } = start({ pauseMs: 30_000, healthyCount });
    await vi.advanceTimersByTimeAsync(250_000);
    expect(seconds).toEqual([104, 208]);
  },
);

test.each([
  [1_000, [1, 85]],
  [3, [1, 11, 21]],
])(
  "with %i sidecars and waiting clients, verifications that time out start at %j s",
  async (crowdSize, expected) => {
    const { schedule, seconds } = start({ crowdSize, healthyCount: 0, failsAfterMs: 9_500 });
    setInterval(schedule.verifyNow, 1_000);
    await vi.advanceTimersByTimeAsync(100_000);
    expect(seconds.slice(0, 3)).toEqual(expected);
  },
);

test("a member's new key ends the back-off", async () => {
  const { schedule, seconds } = start({ healthyCount: 0, failsAfterMs: 9_500 });
  schedule.request();
  await vi.advanceTimersByTimeAsync(20_000);
  schedule.requestForNewKey();
  expect(seconds).toEqual([0, 20]);
});
