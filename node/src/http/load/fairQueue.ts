/**
 * Runs slow work that unauthenticated clients can cause, one task at a time.
 *
 * The queue rotates between addresses, and between the names that each address requests. So a flood only delays
 * requests from the same address for the same name. Among those requests the newest runs first, so that a burst does
 * not block later requests.
 */

import type { LoadLimit } from "../../lib/loadLimits.ts";
import { overloaded } from "../../runtime/calls/calls.ts";
import { createRoundRobin } from "./roundRobin.ts";

export type Requester = {
  /** The client's network, from `toClientNetwork`. */
  readonly address: string;
  readonly name: string;
  /** Once it is aborted, the work is not done. */
  readonly signal: Pick<AbortSignal, "aborted">;
};

/** Rejects with CallError overloaded; what `work` throws */
export type FairQueue = <Result>(
  requester: Requester,
  work: () => Promise<Result>,
) => Promise<Result>;

type Task = { readonly run: () => Promise<void>; readonly refuse: (error: Error) => void };

/** @param waitingMax when more requests are queued, one from the address with the most queued requests is refused */
export function createFairQueue(waitingMax: number, limit: LoadLimit = "slowCalls"): FairQueue {
  const waiting = createRoundRobin<string, Task>();
  let isBusy = false;

  async function drain(): Promise<void> {
    isBusy = true;
    while (waiting.size() > 0) await waiting.next((tasks) => tasks.pop())?.run();
    isBusy = false;
  }

  return ({ address, name, signal }, work) =>
    new Promise((resolve, reject) => {
      const run = async (): Promise<void> => {
        if (signal.aborted) reject(overloaded(limit));
        else await work().then(resolve, reject);
      };
      waiting.add(address, name, { run, refuse: reject });
      if (waiting.size() > waitingMax) waiting.takeFromLargest()?.refuse(overloaded(limit));
      if (!isBusy) void drain();
    });
}
