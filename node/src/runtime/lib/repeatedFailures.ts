/** Keeps a failure that is retried for hours from filling the log with warnings. */

const repeatAfterMs = 600_000;

export type RepeatedFailures = {
  /** @returns "warn" for a new kind of failure, and every ten minutes while it repeats */
  chooseLevel(kind: string): "warn" | "debug";
  /** Call this after a success, so that the next failure is a warning again. */
  reset(): void;
};

export function trackRepeatedFailures(nowMs = () => performance.now()): RepeatedFailures {
  const warnedMs = new Map<string, number>();
  return {
    chooseLevel(kind) {
      for (const [other, atMs] of warnedMs) {
        if (nowMs() - atMs >= repeatAfterMs) warnedMs.delete(other);
      }
      if (warnedMs.has(kind)) return "debug";
      warnedMs.set(kind, nowMs());
      return "warn";
    },
    reset: () => warnedMs.clear(),
  };
}
