import { setTimeout as pause } from "node:timers/promises";
import { overloaded } from "../calls/calls.ts";

/** Maximum queue length. Further calls are refused. */
const waitingMax = 32;
/** After each task, nine times its duration is left for everything else. */
const idleFactor = 9;

/**
 * Runs one task at a time, each in its own turn of the event loop. Together they take at most a tenth of the time,
 * however often unauthenticated clients call.
 *
 * Rejects with CallError overloaded when the queue is full.
 */
export function createThrottle(
  sleep = sleepUnref,
): <Result>(work: () => Result) => Promise<Result> {
  let ready: Promise<unknown> = Promise.resolve();
  let waiting = 0;
  return (work) => {
    if (waiting >= waitingMax) return Promise.reject(overloaded("slowCalls"));
    waiting += 1;
    let tookMs = 0;
    const result = ready.then(() => {
      waiting -= 1;
      const sinceMs = performance.now();
      try {
        return work();
      } finally {
        tookMs = performance.now() - sinceMs;
      }
    });
    ready = result.catch(() => undefined).then(() => sleep(tookMs * idleFactor));
    return result;
  };
}

function sleepUnref(ms: number): Promise<void> {
  return pause(ms, undefined, { ref: false });
}
