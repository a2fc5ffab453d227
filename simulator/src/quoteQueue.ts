/**
 * The time that quotes take. A real agent makes one quote at a time, and each call that waits for one blocks a thread.
 * It has a thread for each processor, so a call that needs no quote also waits while all threads are blocked.
 */
import { setTimeout as pause } from "node:timers/promises";

export type QuoteQueue = {
  /** Resolves once the earlier quotes and the caller's own are made. */
  waitForQuote(): Promise<void>;
  /** Resolves once fewer of the earlier quotes remain than there are threads. */
  waitForThread(): Promise<void>;
};

/** The number of processors of a simulated machine. */
export const cpuCount = 2;

/** @param makeQuote resolves once one quote has taken its time */
export function createQuoteQueue(makeQuote: () => Promise<void>): QuoteQueue {
  let latest: readonly Promise<void>[] = [];
  return {
    waitForQuote() {
      const made = (latest.at(-1) ?? Promise.resolve()).then(makeQuote);
      latest = [...latest, made].slice(-cpuCount);
      return made;
    },
    async waitForThread() {
      await latest.at(-cpuCount);
    },
  };
}

/** A quote that is under way does not keep a stopped simulator alive. */
export async function spendQuoteTime(quoteMs: number): Promise<void> {
  if (quoteMs > 0) await pause(quoteMs, undefined, { ref: false });
}
