/** A steady, moderate load that tracks the outcome of each of its writes. */
import { setTimeout as delay } from "node:timers/promises";
import { createClient } from "../../../node/client/index.ts";
import type { counter } from "../../../node/src/services/counter/index.ts";

export type Load = {
  /** Waits for acknowledgements of the writes in flight, up to the time-out. */
  stop(timeoutMs: number): Promise<Outcome>;
};

export type Outcome = {
  readonly acknowledged: number;
  /** Requests that were sent again, for whatever reason. */
  readonly retries: number;
  /** Writes that were sent and never acknowledged. They may have been applied. */
  readonly open: number;
};

/** Time from one write of a client to its next. */
const paceMs = 50;
const writesPerRead = 10;

export function startLoad(urls: () => readonly string[], clients: number): Load {
  const abortController = new AbortController();
  const { signal } = abortController;
  let stopping = false;
  let [started, sent, acknowledged] = [0, 0, 0];

  const countingFetch: typeof fetch = (url, init) => {
    if (init?.method === "POST") sent += 1;
    return fetch(url, init);
  };

  async function runClient(position: number): Promise<void> {
    for (let turn = position; !stopping; turn++) {
      const allUrls = urls();
      const first = turn % allUrls.length;
      // A client sticks to the first node that responds, so create a new client that starts at each node in turn.
      const counter = createCounterClient(
        [...allUrls.slice(first), ...allUrls.slice(0, first)],
        countingFetch,
      );
      await counter.call("GET /counter", { signal }).catch(() => undefined);
      for (let writesLeft = writesPerRead; writesLeft > 0 && !stopping; writesLeft--) {
        const dueMs = performance.now() + paceMs;
        started += 1;
        await counter.call("POST /increment", { signal, timeoutMs: Number.POSITIVE_INFINITY }).then(
          () => {
            acknowledged += 1;
          },
          () => undefined,
        );
        await delay(Math.max(0, dueMs - performance.now()));
      }
    }
  }

  const running = Array.from({ length: clients }, (_, position) => runClient(position));
  return {
    async stop(timeoutMs) {
      stopping = true;
      await Promise.race([Promise.all(running), delay(timeoutMs, undefined, { ref: false })]);
      abortController.abort();
      await Promise.all(running);
      return { acknowledged, retries: sent - started, open: started - acknowledged };
    },
  };
}

export function createCounterClient(
  members: readonly string[],
  fetch: typeof globalThis.fetch = globalThis.fetch,
) {
  return createClient({ members, fetch }).service<typeof counter>();
}
