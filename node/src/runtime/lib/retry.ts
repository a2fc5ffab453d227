/** Retries with exponential backoff, for adapters whose external system is unavailable. */
import { setTimeout as pause } from "node:timers/promises";
import { chooseWaitPauseMs } from "./waitPause.ts";

export type RetryOptions = {
  /** Ends the waiting, also during an attempt. The call then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** Called with every failure. Throw from here to give up. */
  readonly onFailure: (error: unknown) => void;
  readonly firstPauseMs?: number;
  readonly pauseMsMax?: number;
  /** For attempts that call the chain: in a long wait, the pauses grow beyond `pauseMsMax` (waitPause.ts). */
  readonly isMetered?: boolean;
};

/** Calls `attempt` until it succeeds. Pauses double from `firstPauseMs` to `pauseMsMax`. */
export async function retry<T>(attempt: () => Promise<T>, options: RetryOptions): Promise<T> {
  const { signal, onFailure, firstPauseMs = 100, pauseMsMax = 5_000 } = options;
  const startMs = performance.now();
  let pauseMs = firstPauseMs;
  for (;;) {
    try {
      return await unlessAborted(attempt, signal);
    } catch (error) {
      signal?.throwIfAborted();
      onFailure(error);
    }
    // An aborted pause rejects with its own error, but the signal's reason is more informative.
    const pausing = pause(pauseMs, undefined, signal === undefined ? {} : { signal });
    await pausing.catch(() => signal?.throwIfAborted());
    pauseMs = Math.min(pauseMs * 2, pauseMsMax);
    if (options.isMetered) pauseMs = chooseWaitPauseMs(performance.now() - startMs, pauseMs);
  }
}

/** An attempt may wait long for a response that never comes, but the node must be able to stop. */
async function unlessAborted<T>(
  attempt: () => Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T> {
  if (signal === undefined) return await attempt();
  signal.throwIfAborted();
  const { promise: aborted, reject } = Promise.withResolvers<never>();
  const abort = () => reject(signal.reason);
  signal.addEventListener("abort", abort, { once: true });
  try {
    return await Promise.race([attempt(), aborted]);
  } finally {
    signal.removeEventListener("abort", abort);
  }
}
