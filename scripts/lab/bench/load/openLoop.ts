/**
 * Open-loop load: requests are sent on schedule, whether or not responses arrive. This shows the delays that a closed
 * loop hides, because closed-loop clients stop sending while the server stalls.
 */

import { percentile } from "../../../lib/percentile.ts";
import { pollUntil } from "../../../lib/wait.ts";
import { type Connection, formatRequest, openConnection } from "./connection.ts";
import type { HttpResponse } from "./responses.ts";

export type OpenLoopOptions = {
  /** The base URLs that requests are sent to, round-robin. */
  readonly urls: readonly string[];
  readonly perSecond: number;
  readonly seconds: number;
  /** The total number of connections, spread evenly over the URLs. */
  readonly connections: number;
  /**
   * The maximum number of unanswered requests on one connection. If all connections are at this limit, a request is not
   * sent.
   */
  readonly depthMax: number;
  /** A slower or missing response counts as a timeout. */
  readonly timeoutMs: number;
};

export type OpenLoopResult = {
  readonly elapsedSeconds: number;
  /** Requests that were scheduled. */
  readonly due: number;
  /** Scheduled requests that were not sent, because all connections were at their limit. */
  readonly unsent: number;
  /** Responses within the timeout, by status. */
  readonly byStatus: Readonly<Record<string, number>>;
  /** Responses with status 503 and code `overloaded`, and how many of them had `Retry-After`. */
  readonly shed: number;
  readonly shedWithRetryAfter: number;
  readonly timedOut: number;
  /** Requests on connections that closed before the response. */
  readonly cut: number;
  readonly acknowledgedMs: Latencies;
  readonly shedMs: Latencies;
};

export type Latencies = { readonly p50: number; readonly p99: number; readonly max: number };

const tickMs = 1;
/** How many connections are opened per tick. A server's listen queue holds only a few hundred. */
const opensPerTick = 32;

export async function runOpenLoop(options: OpenLoopOptions): Promise<OpenLoopResult> {
  const tally = createTally(options.timeoutMs);
  const pool = createPool(options, tally);
  await pool.filled;
  const startedMs = performance.now();
  const endMs = startedMs + options.seconds * 1_000;
  await new Promise<void>((resolve) => {
    const timer = setInterval(() => {
      const nowMs = Math.min(performance.now(), endMs);
      while (tally.due() < ((nowMs - startedMs) / 1_000) * options.perSecond) {
        const dueMs = startedMs + (tally.due() / options.perSecond) * 1_000;
        tally.onDue(pool.send(dueMs));
      }
      if (nowMs < endMs) return;
      clearInterval(timer);
      resolve();
    }, tickMs);
  });
  await pool.settled(options.timeoutMs);
  pool.close();
  return tally.result(options.seconds);
}

type Tally = ReturnType<typeof createTally>;

function createTally(timeoutMs: number) {
  let due = 0;
  let unsent = 0;
  let answered = 0;
  let shed = 0;
  let shedWithRetryAfter = 0;
  let lateResponses = 0;
  let cut = 0;
  const byStatus: Record<string, number> = {};
  const acknowledgedLatenciesMs: number[] = [];
  const shedLatenciesMs: number[] = [];
  return {
    due: () => due,
    onDue(sent: boolean) {
      due += 1;
      if (!sent) unsent += 1;
    },
    onResponse({ status, retryAfterSeconds, body }: HttpResponse, latencyMs: number) {
      answered += 1;
      if (latencyMs > timeoutMs) {
        lateResponses += 1;
        return;
      }
      byStatus[status] = (byStatus[status] ?? 0) + 1;
      if (status === 200) acknowledgedLatenciesMs.push(latencyMs);
      if (status !== 503 || !body.includes('"code":"overloaded"')) return;
      shed += 1;
      shedLatenciesMs.push(latencyMs);
      if (retryAfterSeconds !== null) shedWithRetryAfter += 1;
    },
    onCut(requests: number) {
      cut += requests;
    },
    result: (elapsedSeconds: number): OpenLoopResult => ({
      elapsedSeconds,
      due,
      unsent,
      byStatus,
      shed,
      shedWithRetryAfter,
      timedOut: lateResponses + (due - unsent - answered - cut),
      cut,
      acknowledgedMs: summarizeLatencies(acknowledgedLatenciesMs),
      shedMs: summarizeLatencies(shedLatenciesMs),
    }),
  };
}

export function summarizeLatencies(milliseconds: readonly number[]): Latencies {
  const ascending = Float64Array.from(milliseconds).sort();
  return {
    p50: percentile(ascending, 0.5),
    p99: percentile(ascending, 0.99),
    max: ascending.at(-1) ?? Number.NaN,
  };
}

function createPool({ urls, connections, depthMax }: OpenLoopOptions, tally: Tally) {
  const origins = urls.map((url) => new URL(url));
  const requests = origins.map((origin) =>
    formatRequest({ url: `${origin.origin}/increment`, method: "POST", body: null }),
  );
  const slots: Connection[] = [];
  const freeList = createFreeList(connections, depthMax);
  let closing = false;

  function open(position: number): void {
    const origin = origins[position % origins.length];
    if (origin === undefined) throw new Error("expected at least one URL");
    slots[position] = openConnection(origin, {
      onResponse(response, latencyMs) {
        freeList.put(position);
        tally.onResponse(response, latencyMs);
      },
      onEnd(unanswered) {
        if (closing) return;
        tally.onCut(unanswered);
        for (let count = 0; count < unanswered; count++) freeList.put(position);
        open(position);
      },
    });
  }

  const filled = new Promise<void>((resolve) => {
    const openTimer = setInterval(() => {
      for (let count = 0; count < opensPerTick && slots.length < connections; count++) {
        open(slots.length);
      }
      if (slots.length < connections) return;
      clearInterval(openTimer);
      resolve();
    }, tickMs);
  });

  return {
    filled,
    /** @returns false if all connections are at their limit */
    send(dueMs: number): boolean {
      const position = freeList.take();
      if (position === null) return false;
      slots[position]?.send(requests[position % requests.length] ?? "", dueMs);
      return true;
    },
    /** Resolves once all requests are answered, or `msMax` have passed. */
    settled: (msMax: number): Promise<boolean> =>
      pollUntil(() => slots.every((slot) => slot.outstanding() === 0), msMax),
    close(): void {
      closing = true;
      for (const slot of slots) slot.close();
    },
  };
}

/** Free request slots: `depthMax` on each connection. The slot that has been free longest is used first. */
function createFreeList(connections: number, depthMax: number) {
  const ring = Int32Array.from(
    { length: connections * depthMax },
    (_, index) => index % connections,
  );
  let first = 0;
  let freeCount = ring.length;
  return {
    take(): number | null {
      if (freeCount === 0) return null;
      const position = ring[first] ?? null;
      first = (first + 1) % ring.length;
      freeCount -= 1;
      return position;
    },
    put(position: number): void {
      ring[(first + freeCount) % ring.length] = position;
      freeCount += 1;
    },
  };
}
