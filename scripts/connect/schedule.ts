/**
 * Decides when the members are verified again. Only a verification that could add a member is ever delayed (crowd.ts). The
 * regular one, which finds revocations, never comes later than `regularEveryMs`.
 */
import {
  computeRepetitionSpreadMs,
  computeSpreadMs,
  computeVerificationSpreadMs,
  drawBackOffMs,
} from "./crowd.ts";

/** Time between two verifications. Members re-attest one another equally often. */
export const regularEveryMs = 300_000;

export type Schedule = {
  /** Verifies at once, unless it backs off after a failure. Concurrent callers share one verification. */
  verifyNow(): Promise<void>;
  /** Verifies when it is this sidecar's turn. */
  request(): void;
  /** Like `request`, for a member that has responded with a new key. That ends a back-off. */
  requestForNewKey(): void;
  /** Call this about every second. */
  verifyIfDue(): void;
  isVerifying(): boolean;
};

export type ScheduleOptions = {
  /** It never rejects. @returns whether it has succeeded */
  readonly verify: () => Promise<boolean>;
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
  let pauseEndedMs = Number.POSITIVE_INFINITY;
  let backOffUntilMs = 0;
  let verifying: Promise<void> | null = null;
  let timer = startTimer();

  function startTimer(): NodeJS.Timeout {
    const mayWait =
      pauseMs() + computeSpreadMs("verification", Number.POSITIVE_INFINITY) < regularEveryMs;
    return setTimeout(mayWait ? endPause : start, pauseMs()).unref();
  }

  function endPause(): void {
    pauseEndedMs = performance.now();
    verifyIfDue();
  }

  async function verifyNow(): Promise<void> {
    if (verifying !== null || backOffUntilMs - performance.now() < delayMsMin) await start();
    else requestedMs = Math.min(requestedMs, performance.now());
  }

  function start(): Promise<void> {
    const startedMs = performance.now();
    verifying ??= verify().then((hasSucceeded) => {
      const tookMs = performance.now() - startedMs;
      backOffUntilMs = hasSucceeded
        ? 0
        : performance.now() + drawBackOffMs("verification", crowdSize(), tookMs);
      verifying = null;
      requestedMs = Number.POSITIVE_INFINITY;
      pauseEndedMs = Number.POSITIVE_INFINITY;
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
      pauseEndedMs + place * computeRepetitionSpreadMs(countHealthy(), crowdSize()),
      // Sidecars that have started together would otherwise verify together for ever.
      firstRegularMs - (1 - place) * computeSpreadMs("routine", crowdSize()),
    );
    if (dueMs - performance.now() < delayMsMin) void verifyNow();
  }

  function requestForNewKey(): void {
    backOffUntilMs = 0;
    request();
  }

  return {
    verifyNow,
    request,
    requestForNewKey,
    verifyIfDue,
    isVerifying: () => verifying !== null,
  };
}
