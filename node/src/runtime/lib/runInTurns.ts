import type { Steps } from "../../store/steps.ts";

/** Called with the finished fraction of the work, from 0 to 1. */
export type ProgressCallback = (fraction: number) => void;

/**
 * Minimum and maximum time in one turn of the event loop. The maximum limits how long other work has
 * to wait.
 */
const turnMs = { min: 1, max: 8 };

/**
 * Runs part of a long task in each turn of the event loop, beginning now. On a busy node the task gets a third of the
 * time: with less it would never finish.
 *
 * @param isWanted when it returns false, the task stops
 * @param onProgress progress callback, called with the finished fraction of the task
 */
export function runInTurns<Result>(
  steps: Steps<Result>,
  onDone: (result: Result) => void,
  {
    isWanted,
    onProgress,
  }: { isWanted?: () => boolean; onProgress?: ProgressCallback | undefined } = {},
): void {
  function runTurn(otherWorkMs: number): void {
    if (isWanted?.() === false) return;
    const startMs = performance.now();
    const endMs = startMs + Math.min(Math.max(otherWorkMs / 2, turnMs.min), turnMs.max);
    let nowMs = startMs;
    while (nowMs < endMs) {
      const next = steps.next();
      if (next.done === true) {
        onDone(next.value);
        return;
      }
      if (next.value instanceof Promise) {
        void next.value.then(() => setImmediate(runTurn, 0));
        return;
      }
      if (typeof next.value === "number") onProgress?.(next.value);
      nowMs = performance.now();
    }
    setImmediate(() => runTurn(performance.now() - nowMs));
  }
  runTurn(0);
}
