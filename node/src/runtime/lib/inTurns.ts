import type { Steps } from "../../store/steps.ts";

/** Called with the finished share of the work, from 0 to 1. */
export type Tell = (share: number) => void;

/** Minimum and maximum time in one turn of the event loop, so that others do not wait longer. */
const turnMs = { least: 1, most: 8 };

/**
 * Does some of a long work in each turn of the event loop, beginning now. On a busy node it gets a third of the time:
 * with less it would never finish.
 *
 * @param isWanted when it returns false, the work stops
 * @param tell called with the finished share of the work
 */
export function inTurns<Result>(
  steps: Steps<Result>,
  done: (result: Result) => void,
  { isWanted, tell }: { isWanted?: () => boolean; tell?: Tell | undefined } = {},
): void {
  function goOn(othersMs: number): void {
    if (isWanted?.() === false) return;
    const beganMs = performance.now();
    const endMs = beganMs + Math.min(Math.max(othersMs / 2, turnMs.least), turnMs.most);
    let nowMs = beganMs;
    while (nowMs < endMs) {
      const next = steps.next();
      if (next.done === true) {
        done(next.value);
        return;
      }
      if (next.value instanceof Promise) {
        void next.value.then(() => setImmediate(goOn, 0));
        return;
      }
      if (typeof next.value === "number") tell?.(next.value);
      nowMs = performance.now();
    }
    setImmediate(() => goOn(performance.now() - nowMs));
  }
  goOn(0);
}
