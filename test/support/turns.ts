import { onTestFinished } from "vitest";

/**
 * Counts the turns of the event loop until the test ends. Unlike a timer, it sees every turn, however short.
 *
 * @returns a function that gives the current count
 */
export function countTurns(): () => number {
  let turns = 0;
  let next = setImmediate(function count() {
    turns += 1;
    next = setImmediate(count);
  });
  onTestFinished(() => clearImmediate(next));
  return () => turns;
}
