/** A duration in the format of progress lines; by default, how long this process has run. */
export function elapsed(durationMs = performance.now()): string {
  return `[${(durationMs / 1_000).toFixed(1).padStart(4)} s]`;
}
