/** Reads the contract regularly, so that the node learns of new mandates and members. */

import { createWakeablePause } from "../../runtime/lib/wakeablePause.ts";
import type { RefreshCause } from "../../runtime/memberTypes.ts";
import type { Chain, ChainView } from "../../runtime/ports.ts";
import { ChainError } from "../errors.ts";
import { createPollInterval, fastPollMs } from "./pollInterval.ts";

export type Watch = {
  /**
   * Reads at once, or soon after the last read. A read in progress does not count, as it may have started too early.
   * Pauses between requested reads grow while they show no new mandate, and their number has a budget.
   */
  refresh(cause?: RefreshCause): void;
  /** Reads frequently for a while: something has happened that may change the contract. */
  speedUp(): void;
  /** Resolves when the signal has ended the watch. */
  readonly ended: Promise<void>;
};

/**
 * Initial pause between requested reads. A pause is needed because endpoints limit the number of calls, and peers can
 * keep requesting refreshes, for example if their endpoint shows them a mandate that does not exist.
 */
const pauseMsMin = 50;

/**
 * Reads the contract at each poll interval (pollInterval.ts), and on request. Failed reads do not stop it.
 *
 * @param options.onView called after every successful read; with the same object while the block is the same
 * @param options.onError called after every failed read; the last view remains valid
 */
export function watchChain(options: {
  readonly chain: Pick<Chain, "read">;
  readonly pollMs: number;
  readonly isCalm: () => boolean;
  readonly onView: (view: ChainView) => void;
  readonly onError: (error: ChainError) => void;
  readonly signal: AbortSignal;
}): Watch {
  const { chain, pollMs, onView, onError, signal } = options;
  const shortestPauseMs = Math.min(fastPollMs, pollMs);
  const interval = createPollInterval(options);
  let spacingMs = pauseMsMin;
  /** Whether enough time has passed since the last read for a refresh to start another one. */
  let mayRefreshNow = false;
  let mandate: number | null = null;
  let highestMandate = 0;
  const { pause, wake } = createWakeablePause();

  async function run(): Promise<void> {
    while (!signal.aborted) {
      const wasRequested = interval.isRequested();
      const startedMs = performance.now();
      const isRoutine = interval.startRead();
      const outcome = await readOnce(isRoutine);
      if (signal.aborted) return;
      spacingMs = nextSpacing(outcome, wasRequested);
      interval.recordRead(isUnreachable(outcome));
      if (outcome instanceof ChainError) onError(outcome);
      else onView(outcome);
      // A routine read may wait for a slow endpoint, which must not delay the next read.
      const lastReadMs = isRoutine ? startedMs : performance.now();
      await pause(spacingMs);
      mayRefreshNow = true;
      while (!interval.isRequested() && !signal.aborted) {
        const remainingMs = lastReadMs + interval.pauseMs() - performance.now();
        if (remainingMs <= 0) break;
        // Check again soon, as a change may be expected by then.
        await pause(Math.min(remainingMs, shortestPauseMs));
      }
      mayRefreshNow = false;
    }
  }

  /**
   * Returns the minimum pause before the next read. It grows up to the poll interval that applies while a change is
   * expected.
   */
  function nextSpacing(outcome: ChainView | ChainError, wasRequested: boolean): number {
    const currentMandate = outcome instanceof ChainError ? mandate : outcome.view.mandate;
    const hasChanged = currentMandate !== mandate;
    mandate = currentMandate;
    // Endpoints that go back and forth must not refill the budgets.
    if (!(outcome instanceof ChainError) && outcome.view.mandate > highestMandate) {
      interval.recordNewMandate(highestMandate === 0 || outcome.view.coldMandate > highestMandate);
      highestMandate = outcome.view.mandate;
    }
    if (hasChanged || !wasRequested) return pauseMsMin;
    return Math.max(pauseMsMin, Math.min(spacingMs * 2, shortestPauseMs));
  }

  async function readOnce(isRoutine: boolean): Promise<ChainView | ChainError> {
    try {
      return await chain.read(isRoutine);
    } catch (error) {
      if (error instanceof ChainError) return error;
      throw error;
    }
  }

  function refresh(cause: RefreshCause = "doubt"): void {
    interval.request(cause);
    if (mayRefreshNow && interval.isRequested()) wake();
  }

  signal.addEventListener("abort", wake, { once: true });
  return { refresh, speedUp: interval.hint, ended: run() };
}

function isUnreachable(outcome: ChainView | ChainError): boolean {
  return outcome instanceof ChainError && outcome.fault.code === "chain.unreachable";
}
