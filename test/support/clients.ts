/** Clients of a running cluster, as a careful user would write them with fetch. */
import { randomUUID } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { vi } from "vitest";
import { patienceMs } from "./patience.ts";

export type Counter = { readonly value: number; readonly term: number; readonly index: number };
export type Incremented = Counter & { readonly leader: string };
export type Status = {
  readonly role: string;
  readonly term: number;
  readonly mandate: number;
  readonly leader: { readonly slot: number; readonly endpoint: string } | null;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly node: { readonly slot: number | null; readonly bootKey: string };
};

/** How long one of several nodes is waited for, before the others are used instead. */
export const attemptMs = 8_000;

export async function getJson<T>(url: string, timeoutMs = patienceMs): Promise<T> {
  const response = await fetch(url, { signal: AbortSignal.timeout(timeoutMs) });
  if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`);
  return (await response.json()) as T;
}

/** The endpoint of the leader that this node follows. During an election it knows none, so this waits. */
export function leaderSeenBy(url: string): Promise<string> {
  return vi.waitFor(async () => {
    const { leader } = await getJson<Status>(`${url}/status`);
    if (leader === null) throw new Error(`${url} knows no leader`);
    return leader.endpoint;
  }, patienceMs);
}

/** @throws Error with the problem document's text if the status is not 200 */
export async function increment(
  url: string,
  options: { readonly by?: number; readonly key?: string; readonly timeoutMs?: number } = {},
): Promise<Incremented> {
  const headers: Record<string, string> = { "content-type": "application/json" };
  if (options.key !== undefined) headers["idempotency-key"] = options.key;
  const response = await fetch(`${url}/increment`, {
    method: "POST",
    headers,
    body: JSON.stringify({ by: options.by ?? 1 }),
    signal: AbortSignal.timeout(options.timeoutMs ?? patienceMs),
  });
  if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`);
  return (await response.json()) as Incremented;
}

/** For all clients of a slowed load together. */
const slowCallEveryMs = 50;

export type Load = {
  /** Stops after the current calls. Each is retried with its key until a node acknowledges it. */
  stop(): Promise<{ readonly acknowledged: readonly Incremented[]; readonly retries: number }>;
  acknowledged(): number;
  /** Until this ends, the clients pause between calls. At full speed they would take a whole core from a starting node. */
  slowDuring<Result>(waiting: Promise<Result>): Promise<Result>;
};

/**
 * Clients that each increment the counter again and again, every call with its own key. A call that fails, definitely
 * or not, is repeated with the same key at the next node. So in the end the counter has grown by exactly the number
 * of keys, or something was lost or applied twice.
 */
export function startLoad(urls: readonly string[], clients: number): Load {
  const acknowledged: Incremented[] = [];
  let retries = 0;
  let stopping = false;
  let isSlow = false;

  async function client(position: number): Promise<void> {
    let at = position;
    while (!stopping) {
      const key = randomUUID();
      for (;;) {
        try {
          acknowledged.push(
            await increment(urls[at % urls.length] ?? "", { key, timeoutMs: attemptMs }),
          );
          break;
        } catch {
          retries += 1;
          at += 1;
          await delay(20);
        }
      }
      if (isSlow) await delay(clients * slowCallEveryMs);
    }
  }
  const running = Array.from({ length: clients }, (_, position) => client(position));
  return {
    acknowledged: () => acknowledged.length,
    slowDuring(waiting) {
      isSlow = true;
      return waiting.finally(() => {
        isSlow = false;
      });
    },
    async stop() {
      stopping = true;
      await Promise.all(running);
      return { acknowledged, retries };
    },
  };
}
