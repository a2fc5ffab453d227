/**
 * Lets a client's call wait for a leader, so that an election delays the call instead of failing it.
 *
 * A call is sent again only if it certainly did not take effect, or if repeating it does no harm.
 */
import type { CallFault } from "../ports.ts";
import { CallError, type CallSignal } from "./calls.ts";

export type LeaderWaitOptions = {
  /** Whether a call that is sent now can reach a leader. */
  readonly canReachLeader: () => boolean;
  readonly nowMs: () => number;
  /** Maximum time for a call, with all its attempts. */
  readonly callMsMax: number;
  /** Called when a call has waited for a leader, just before it is sent again. */
  readonly onRetry: () => void;
};

export type WaitingCall<Result> = {
  /** `repeatable-write` has an idempotency key. */
  readonly kind: "read" | "write" | "repeatable-write";
  /** @param signal set from the second attempt on; it aborts when nobody waits for the result */
  readonly attempt: (signal?: CallSignal) => Promise<Result>;
  /** The client's signal. Once it is aborted, the call is not sent again. */
  readonly client?: CallSignal | undefined;
};

/** Rejects with the last attempt's error, or with an indefinite error if an earlier attempt may have taken effect. */
export type WaitForLeader = <Result>(call: WaitingCall<Result>) => Promise<Result>;

/** All waiting calls share one timer: many separate retries would slow the election down. */
const checkEveryMs = 20;

const retriedFaults: Record<WaitingCall<unknown>["kind"], readonly CallFault["code"][]> = {
  read: ["leader.unknown", "read.timeout"],
  write: ["leader.unknown"],
  "repeatable-write": ["leader.unknown", "leader.lost"],
};

/** These faults mean that one attempt did not take effect. They say nothing about earlier attempts. */
const notExecutedFaults: readonly CallFault["code"][] = [
  "leader.unknown",
  "node.unavailable",
  "overloaded",
];

export function createLeaderWait(options: LeaderWaitOptions): WaitForLeader {
  const { canReachLeader, nowMs, callMsMax } = options;
  const waiting = new Map<() => void, CallSignal>();

  function wakeCalls(): void {
    const hasLeader = canReachLeader();
    for (const [wake, signal] of waiting) {
      if (!hasLeader && !signal.aborted) continue;
      waiting.delete(wake);
      wake();
    }
    if (waiting.size > 0) setTimeout(wakeCalls, checkEveryMs);
  }

  /** Resolves when a leader can be reached, or the signal has aborted. */
  function waitForNextAttempt(signal: CallSignal): Promise<void> {
    if (waiting.size === 0) setTimeout(wakeCalls, checkEveryMs);
    return new Promise((resolve) => waiting.set(resolve, signal));
  }

  async function retry<Result>(
    { kind, attempt, client }: WaitingCall<Result>,
    firstError: unknown,
    startMs: number,
  ): Promise<Result> {
    const remainingMs = () => startMs + callMsMax - nowMs();
    const signal = {
      get aborted() {
        return remainingMs() <= 0 || client?.aborted === true;
      },
    };
    let error = firstError;
    let leaderLostError: unknown = null;
    while (hasFault(error, retriedFaults[kind])) {
      if (hasFault(error, ["leader.lost"])) leaderLostError = error;
      await waitForNextAttempt(signal);
      if (signal.aborted) break;
      options.onRetry();
      try {
        return await withTimeout(attempt(signal), remainingMs(), () =>
          timeoutError(kind, callMsMax),
        );
      } catch (nextError) {
        error = nextError;
      }
    }
    throw leaderLostError !== null && hasFault(error, notExecutedFaults) ? leaderLostError : error;
  }

  return (call) => {
    const startMs = nowMs();
    return call.attempt().catch((error: unknown) => retry(call, error, startMs));
  };
}

function hasFault(error: unknown, codes: readonly CallFault["code"][]): boolean {
  return error instanceof CallError && codes.includes(error.fault.code);
}

function withTimeout<Result>(
  result: Promise<Result>,
  timeoutMs: number,
  createError: () => Error,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(createError()), Math.ceil(timeoutMs));
    result.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}

function timeoutError(kind: WaitingCall<unknown>["kind"], waitedMs: number): CallError {
  return kind === "read"
    ? new CallError({ code: "read.timeout", waitedMs }, "the read was not confirmed in time")
    : new CallError({ code: "commit.timeout", waitedMs }, "not committed in time");
}
