/** A clock that stands still while the process is paused or stalled. It must be read several times a second. */

export type AwakeClock = {
  nowMs(): number;
  /** Converts a time of this clock to a time of the underlying clock, assuming no further pause. */
  toRealMs(awakeMs: number): number;
};

/** A longer time between two readings counts as a pause. */
const gapMsMax = 1_000;

export function createAwakeClock(readRealMs: () => number): AwakeClock {
  let lastMs = readRealMs();
  let pausedMs = 0;

  function nowMs(): number {
    const realMs = readRealMs();
    if (realMs - lastMs > gapMsMax) pausedMs += realMs - lastMs;
    lastMs = realMs;
    return realMs - pausedMs;
  }

  return {
    nowMs,
    toRealMs(awakeMs) {
      nowMs();
      return awakeMs + pausedMs;
    },
  };
}
