/** A steady, moderate load that accounts for each of its writes. */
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
  const ending = new AbortController();
  const { signal } = ending;
  let stopping = false;
  let [started, sent, acknowledged] = [0, 0, 0];

  const sending: typeof fetch = (url, init) => {
    if (init?.method === "POST") sent += 1;
    return fetch(url, init);
  };

  async function client(position: number): Promise<void> {
    for (let turn = position; !stopping; turn++) {
      const all = urls();
      const first = turn % all.length;
      // A client stays with the node that answers, so a new one starts at each node in turn.
      const counter = createCounterClient([...all.slice(first), ...all.slice(0, first)], sending);
      await counter.call("GET /counter", { signal }).catch(() => undefined);
      for (let left = writesPerRead; left > 0 && !stopping; left--) {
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

  const running = Array.from({ length: clients }, (_, position) => client(position));
  return {
    async stop(timeoutMs) {
      stopping = true;
      await Promise.race([Promise.all(running), delay(timeoutMs, undefined, { ref: false })]);
      ending.abort();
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
