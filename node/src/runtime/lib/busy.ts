const sampleEveryMs = 100;
const busyFraction = 0.6;

/** @returns a function that tells whether the event loop has been at work for most of the last moment */
export function trackBusyLoop(readMs: () => number): () => boolean {
  let sample = performance.eventLoopUtilization();
  let [sampledMs, utilization] = [readMs(), 0];
  return () => {
    const nowMs = readMs();
    if (nowMs - sampledMs >= sampleEveryMs) {
      utilization = (utilization + performance.eventLoopUtilization(sample).utilization) / 2;
      [sample, sampledMs] = [performance.eventLoopUtilization(), nowMs];
    }
    return utilization > busyFraction;
  };
}
