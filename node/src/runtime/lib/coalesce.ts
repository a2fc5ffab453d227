/**
 * Lets callers in one turn of the event loop share work.
 *
 * Invariant: the work begins after every call that shares it. So it sees everything that happened
 * before any of these calls, which a linearizable read requires.
 */
import { setImmediate as endOfTurn } from "node:timers/promises";

/** @returns a function that starts `work` at the end of the turn, once for all callers in it */
export function coalesce<Result>(work: () => Promise<Result>): () => Promise<Result> {
  let shared: Promise<Result> | null = null;
  return () => {
    shared ??= endOfTurn().then(() => {
      shared = null;
      return work();
    });
    return shared;
  };
}

/** Like `coalesce`, but the callers during one run of `work` share the next run, which starts after it. */
export function coalesceInSequence<Result>(work: () => Promise<Result>): () => Promise<Result> {
  let previous: Promise<unknown> = Promise.resolve();
  let shared: Promise<Result> | null = null;
  return () => {
    if (shared !== null) return shared;
    shared = previous.then(() => {
      shared = null;
      return work();
    });
    previous = shared.catch(() => undefined);
    return shared;
  };
}
