/** Timeouts. */

export type Timeout = {
  readonly signal: AbortSignal;
  /** Stops the timer. The signal still aborts when the parent signal does. */
  clear(): void;
};

/** The longest delay that timers support. A longer timeout is treated as no timeout. */
const timerMsMax = 2 ** 31 - 1;

export function createTimeout(ms: number, parentSignal: AbortSignal | undefined): Timeout {
  const controller = new AbortController();
  const abort = (): void =>
    controller.abort(new DOMException(`no response in ${ms} ms`, "TimeoutError"));
  const timer = ms > timerMsMax ? undefined : setTimeout(abort, ms);
  const signals =
    parentSignal === undefined ? [controller.signal] : [controller.signal, parentSignal];
  return { signal: AbortSignal.any(signals), clear: () => clearTimeout(timer) };
}

/**
 * Returns the result of `work`. @throws any error of `work`; or the
 * signal's reason as soon as it aborts
 */
export async function runUntilAborted<Result>(
  signal: AbortSignal,
  work: () => Result | Promise<Result>,
): Promise<Result> {
  signal.throwIfAborted();
  const finished = new AbortController();
  const aborted = new Promise<never>((_, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason), { signal: finished.signal });
  });
  try {
    return await Promise.race([work(), aborted]);
  } finally {
    finished.abort();
  }
}

/** @throws the signal's reason as soon as it aborts */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted();
  if (ms <= 0) return;
  await new Promise<void>((resolve, reject) => {
    const stop = (): void => {
      clearTimeout(timer);
      reject(signal.reason);
    };
    const timer = setTimeout(
      () => {
        signal.removeEventListener("abort", stop);
        resolve();
      },
      Math.min(ms, timerMsMax),
    );
    signal.addEventListener("abort", stop, { once: true });
  });
}
