import type { Steps } from "../../store/steps.ts";

/** Called with the finished share of the work, from 0 to 1. */
export type ProgressCallback = (share: number) => void;

/** Minimum and maximum time in one turn of the event loop, so that others do not wait longer. */
const turnMs = { least: 1, most: 8 };

/**
 * Does some of a long work in each turn of the event loop, beginning now. On a busy node it gets a third of the time:
 * with less it would never finish.
 *
 * @param isWanted when it returns false, the work stops
 * @param tell called with the finished share of the work
 */
export function runInTurns<Result>(
  steps: Steps<Result>,
  done: (result: Result) => void,
  { isWanted, tell }: { isWanted?: () => boolean; tell?: ProgressCallback | undefined } = {},
): void {
  function runTurn(othersMs: number): void {
    if (isWanted?.() === false) return;
    const startMs = performance.now();
    const endMs = startMs + Math.min(Math.max(othersMs / 2, turnMs.least), turnMs.most);
    let nowMs = startMs;
    while (nowMs < endMs) {
      const next = steps.next();
      if (next.done === true) {
        done(next.value);
        return;
      }
      if (next.value instanceof Promise) {
        void next.value.then(() => setImmediate(runTurn, 0));
        return;
      }
      if (typeof next.value === "number") tell?.(next.value);
      nowMs = performance.now();
    }
    setImmediate(() => runTurn(performance.now() - nowMs));
  }
  runTurn(0);
}
