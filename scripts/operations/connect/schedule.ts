/**
 * Decides when the members are verified again. Only a verification that could add a member is ever delayed (crowd.ts). The
 * regular one, which finds revocations, never comes later than `regularEveryMs`.
 */
import { computeSpreadMs, computeVerificationSpreadMs } from "./crowd.ts";

/** Time between two verifications. Members re-attest one another equally often. */
export const regularEveryMs = 300_000;

export type Schedule = {
  /** Verifies at once. Concurrent callers share one verification. */
  verifyNow(): Promise<void>;
  /** Verifies when it is this sidecar's turn. */
  request(): void;
  /** Call this about every second. */
  verifyIfDue(): void;
  isVerifying(): boolean;
};

export type ScheduleOptions = {
  /** It never rejects. */
  readonly verify: () => Promise<void>;
  /** The pause that the last verification has asked for. */
  readonly pauseMs: () => number;
  readonly crowdSize: () => number;
  readonly countHealthy: () => number;
};

/** A shorter delay is not worth waiting for the next call of `verifyIfDue`. */
const delayMsMin = 1_000;

export function createSchedule({
  verify,
  pauseMs,
  crowdSize,
  countHealthy,
}: ScheduleOptions): Schedule {
  /** This sidecar's place among all, from 0 to 1. */
  const place = Math.random();
  let firstRegularMs = performance.now() + regularEveryMs;
  let requestedMs = Number.POSITIVE_INFINITY;
  let verifying: Promise<void> | null = null;
  let timer = startTimer();

  function startTimer(): NodeJS.Timeout {
    const mayWait =
      pauseMs() + computeSpreadMs("verification", Number.POSITIVE_INFINITY) < regularEveryMs;
    return setTimeout(mayWait ? request : verifyNow, pauseMs()).unref();
  }

  function verifyNow(): Promise<void> {
    verifying ??= verify().finally(() => {
      verifying = null;
      requestedMs = Number.POSITIVE_INFINITY;
      firstRegularMs = Number.POSITIVE_INFINITY;
      clearTimeout(timer);
      timer = startTimer();
    });
    return verifying;
  }

  function request(): void {
    requestedMs = Math.min(requestedMs, performance.now());
    verifyIfDue();
  }

  function verifyIfDue(): void {
    const dueMs = Math.min(
      requestedMs + place * computeVerificationSpreadMs(countHealthy(), crowdSize()),
      // Sidecars that have started together would otherwise verify together for ever.
      firstRegularMs - (1 - place) * computeSpreadMs("routine", crowdSize()),
    );
    if (dueMs - performance.now() < delayMsMin) void verifyNow();
  }

  return { verifyNow, request, verifyIfDue, isVerifying: () => verifying !== null };
}
