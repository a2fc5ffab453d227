/** Departures in progress. Each continues even if nobody waits for it any more. */

import { describeError } from "../../lib/failure.ts";
import type { Context } from "../context.ts";
import { createNodeLogger } from "./change.ts";
import { depart } from "./departure.ts";

export type Departure = {
  /** Rejects if the operator cannot ask for the removal, or the cluster stops first. */
  readonly done: Promise<void>;
  /** The last line that was reported; empty at first. */
  lastText(): string;
  /** Calls `listener` with each further line. Returns a function that unsubscribes. */
  subscribe(listener: (line: string) => void): () => void;
};

export type Departures = {
  /** Starts the node's departure, or returns the one in progress. */
  getOrStart(number: number, wallet: string): Departure;
  isInProgress(number: number): boolean;
};

export function createDepartures(context: Context, signal: AbortSignal): Departures {
  const inProgress = new Map<number, Departure>();

  function start(number: number, wallet: string): Departure {
    const listeners = new Set<(line: string) => void>();
    let lastText = "";
    const broadcast = createNodeLogger(number, (line) => {
      context.report(line);
      for (const listener of listeners) listener(line);
    });
    const log = (text: string) => {
      lastText = text;
      broadcast(text);
    };
    const done = depart({ context, number, log, signal }, wallet).finally(() =>
      inProgress.delete(number),
    );
    done.catch((error: unknown) => {
      if (!signal.aborted) log(`was not removed: ${describeError(error)}`);
    });
    return {
      done,
      lastText: () => lastText,
      subscribe(listener) {
        listeners.add(listener);
        return () => listeners.delete(listener);
      },
    };
  }

  return {
    getOrStart(number, wallet) {
      return inProgress.getOrInsertComputed(number, () => start(number, wallet));
    },
    isInProgress: (number) => inProgress.has(number),
  };
}
