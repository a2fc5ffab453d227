/** Reads the contract regularly, so that the node learns of new mandates and members. */

import { createWakeablePause } from "../../runtime/lib/wakeablePause.ts";
import type { Chain, ChainView } from "../../runtime/ports.ts";
import { ChainError } from "../errors.ts";
import { createPollInterval, fastPollMs } from "./pollInterval.ts";

export type Watch = {
  /**
   * Reads at once, or soon after the last read. A read in progress does not count, as it may have started too early.
   * Pauses between requested reads grow while they show no new mandate.
   */
  refresh(): void;
  /** Reads frequently for a while: something has happened that may change the contract. */
  hurry(): void;
  /** Resolves when the signal has ended the watch. */
  readonly ended: Promise<void>;
};

/**
 * First pause between requested reads. Endpoints limit the number of calls, and peers can request refreshes without
 * end, for example if their endpoint shows them a mandate that does not exist.
 */
const pauseMsMin = 50;

/**
 * Reads when it is due (pollInterval.ts), or when requested. It never gives up.
 *
 * @param options.onView called after every successful read; with the same object while the block is the same
 * @param options.onError called after every failed read; the last view stays in force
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
  const shortMs = Math.min(fastPollMs, pollMs);
  const interval = createPollInterval(options);
  let refreshWanted = false;
  let spacingMs = pauseMsMin;
  /** Whether enough time has passed since the last read for a refresh to start another one. */
  let mayHurry = false;
  let mandate: number | null = null;
  const { pause, wake } = createWakeablePause();

  async function run(): Promise<void> {
    while (!signal.aborted) {
      const wasRequested = refreshWanted;
      refreshWanted = false;
      const outcome = await readOnce();
      if (signal.aborted) return;
      spacingMs = nextSpacing(outcome, wasRequested);
      interval.recordRead(isUnreachable(outcome));
      if (outcome instanceof ChainError) onError(outcome);
      else onView(outcome);
      const readMs = performance.now();
      await pause(spacingMs);
      mayHurry = true;
      while (!refreshWanted && !signal.aborted) {
        const leftMs = readMs + interval.pauseMs() - performance.now();
        if (leftMs <= 0) break;
        // Check again soon, as a change may be expected by then.
        await pause(Math.min(leftMs, shortMs));
      }
      mayHurry = false;
    }
  }

  /** At most the pause between reads while a change is expected. */
  function nextSpacing(outcome: ChainView | ChainError, wasRequested: boolean): number {
    const seen = outcome instanceof ChainError ? mandate : outcome.view.mandate;
    const hasChanged = seen !== mandate;
    mandate = seen;
    if (hasChanged || !wasRequested) return pauseMsMin;
    return Math.max(pauseMsMin, Math.min(spacingMs * 2, shortMs));
  }

  async function readOnce(): Promise<ChainView | ChainError> {
    try {
      return await chain.read();
    } catch (error) {
      if (error instanceof ChainError) return error;
      throw error;
    }
  }

  function refresh(): void {
    refreshWanted = true;
    interval.speedUp();
    if (mayHurry) wake();
  }

  signal.addEventListener("abort", wake, { once: true });
  return { refresh, hurry: interval.requestSpeedUp, ended: run() };
}

function isUnreachable(outcome: ChainView | ChainError): boolean {
  return outcome instanceof ChainError && outcome.fault.code === "chain.unreachable";
}
