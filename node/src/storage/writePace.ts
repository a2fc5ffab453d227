/**
 * Decides whether the event loop may make a write itself, or must leave it to the thread pool.
 *
 * A write on the event loop stops the whole process until it is done. So after slow writes, the event loop never tries
 * the device to find out whether it has recovered: a write in the thread pool must show that first.
 */

export type WritePace = {
  mayBlock(sizeBytes: number): boolean;
  /** Call these after each write, failed or not. @param startedMs by `performance.now()` */
  recordEventLoopWrite(startedMs: number): void;
  recordPoolWrite(startedMs: number, sizeBytes: number): void;
};

/** If writes took longer on average, they would delay everything else on the event loop. */
const quickMsMax = 1;
/** The weight of the last write in that average. Even a fast device has a slow write every second or so. */
const lastShare = 1 / 8;
/** At first, and after a pause, one write of 3 ms is enough to end the attempt. */
const firstAverageMs = 0.75 * quickMsMax;
const quickBytesMax = 65_536;
/** After slow writes, the minimum time until the event loop makes one again. */
const pauseMsMin = 2_000;
/** The pause is at least this many times as long as the slow write, in case the device stalls only now and then. */
const pauseFactor = 30;
/** A small write in the thread pool is slow beyond this. Its time includes the wait for a busy event loop. */
const poolMsMax = 100;

export function createWritePace(): WritePace {
  let pausedUntilMs = 0;
  let isPoolQuick = true;
  let averageMs = firstAverageMs;

  function pause(endedMs: number, tookMs: number): void {
    pausedUntilMs = Math.max(pausedUntilMs, endedMs + Math.max(pauseMsMin, tookMs * pauseFactor));
    isPoolQuick = false;
    averageMs = firstAverageMs;
  }

  return {
    mayBlock: (sizeBytes) =>
      sizeBytes <= quickBytesMax && isPoolQuick && performance.now() >= pausedUntilMs,
    recordEventLoopWrite(startedMs) {
      const endedMs = performance.now();
      averageMs += lastShare * (endedMs - startedMs - averageMs);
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
