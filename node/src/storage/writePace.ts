/**
 * Decides whether a write may block the event loop, or must go to the thread pool.
 *
 * A write on the event loop stops the whole process until it is done. So after slow writes, the event loop is never
 * used to test whether the device has recovered: a fast write in the thread pool must show that first.
 */

export type WritePace = {
  mayBlock(sizeBytes: number): boolean;
  /**
   * Call one of these two methods after each write, whether it failed or not.
   * @param startedMs from `performance.now()`
   */
  recordEventLoopWrite(startedMs: number): void;
  recordPoolWrite(startedMs: number, sizeBytes: number): void;
};

/** Maximum average duration of writes on the event loop. Slower writes would delay everything else. */
const quickMsMax = 1;
/** The weight of the last write in that average. Even a fast device has a slow write every second or so. */
const lastWriteWeight = 1 / 8;
/**
 * With this initial average, at start-up and after a cool-down, one write of 3 ms is enough to switch to the thread pool.
 */
const initialAverageMs = 0.75 * quickMsMax;
const quickBytesMax = 65_536;
/** After slow writes, the minimum cool-down before the event loop is used for a write again. */
const pauseMsMin = 2_000;
/** The cool-down is at least this many times as long as the slow write, in case the device stalls only now and then. */
const pauseFactor = 30;
/**
 * A small write in the thread pool counts as slow above this duration, which includes the wait for a busy event loop.
 */
const poolMsMax = 100;

export function createWritePace(): WritePace {
  let pausedUntilMs = 0;
  let isPoolQuick = true;
  let averageMs = initialAverageMs;

  function pause(endedMs: number, tookMs: number): void {
    pausedUntilMs = Math.max(pausedUntilMs, endedMs + Math.max(pauseMsMin, tookMs * pauseFactor));
    isPoolQuick = false;
    averageMs = initialAverageMs;
  }

  return {
    mayBlock: (sizeBytes) =>
      sizeBytes <= quickBytesMax && isPoolQuick && performance.now() >= pausedUntilMs,
    recordEventLoopWrite(startedMs) {
      const endedMs = performance.now();
      averageMs += lastWriteWeight * (endedMs - startedMs - averageMs);
      if (averageMs > quickMsMax) pause(endedMs, endedMs - startedMs);
    },
    recordPoolWrite(startedMs, sizeBytes) {
      if (sizeBytes > quickBytesMax) return;
      const endedMs = performance.now();
      if (endedMs - startedMs > poolMsMax) pause(endedMs, endedMs - startedMs);
      else isPoolQuick = true;
    },
  };
}
