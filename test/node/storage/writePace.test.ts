import { expect, onTestFinished, test, vi } from "vitest";
import { createWritePace } from "../../../node/src/storage/writePace.ts";

/** A disk on a fake clock. `write` returns for how long the event loop was blocked. */
function pacedDisk() {
  let nowMs = 0;
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const pace = createWritePace();
  return {
    wait(ms: number): void {
      nowMs += ms;
    },
    write(takesMs: number): number {
      const [startedMs, blocks] = [nowMs, pace.mayBlock(100)];
      nowMs += takesMs;
      if (blocks) pace.recordEventLoopWrite(startedMs);
      else pace.recordPoolWrite(startedMs, 100);
      return blocks ? takesMs : 0;
    },
  };
}

test.for([0, 3_000, 3_600_000])(
  "a disk that stays slow blocks the event loop only once, with %i ms between writes",
  (pauseMs) => {
    const disk = pacedDisk();
    const blockedMs = Array.from({ length: 100 }, () => {
      disk.wait(pauseMs);
      return disk.write(2_000);
    });
    expect(blockedMs.filter((ms) => ms > 0)).toEqual([2_000]);
  },
);

test("a disk that stalls every few seconds blocks the event loop only once", () => {
  const disk = pacedDisk();
  const blockedMs = Array.from({ length: 100 }, (_, count) => {
    disk.wait(1_000);
    return disk.write(count % 10 === 0 ? 2_000 : 0.25);
  });
  expect(blockedMs.filter((ms) => ms > 0)).toEqual([2_000]);
});

test("writes return to the event loop after a pause, once a write in the thread pool was fast", () => {
  const disk = pacedDisk();
  disk.write(2_000);
  disk.wait(60_000);
  expect([disk.write(0.25), disk.write(0.25)]).toEqual([0, 0.25]);
});
