/** Lets pauses end at once or on a condition, for tests of code that waits. */
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";
import { afterEach, beforeEach, expect, onTestFinished, vi } from "vitest";

/**
 * Applies to each test of the file that calls this.
 * @returns the lengths of the pauses in this test, in ms
 */
export function skipPauses(): () => readonly (number | undefined)[] {
  let lengths: (number | undefined)[] = [];
  beforeEach(() => {
    lengths = [];
    // Vitest's clock does not replace `node:timers/promises`.
    vi.spyOn(timers, "setTimeout").mockImplementation(async (ms, value) => {
      lengths.push(ms);
      return value as never;
    });
    syncBuiltinESMExports();
  });
  afterEach(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  return () => lengths;
}

/** The next pause of this test lasts until `isOver`, for code that measures for a given time. */
export function pauseUntil(isOver: () => boolean): void {
  const pause = vi.spyOn(timers, "setTimeout").mockImplementationOnce(async (_ms, value) => {
    await expect.poll(isOver).toBe(true);
    return value as never;
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    pause.mockRestore();
    syncBuiltinESMExports();
  });
}
