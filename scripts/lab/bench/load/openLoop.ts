/**
 * An open loop: requests are sent on schedule, whether or not responses arrive. This shows the delays
 * that a closed loop hides, since its clients wait with the server.
 */

import { percentile } from "../../../lib/percentile.ts";
import { pollUntil } from "../../../lib/wait.ts";
import { type Connection, formatRequest, openConnection } from "./connection.ts";
import type { HttpResponse } from "./responses.ts";

export type OpenLoopOptions = {
  /** Origins; requests go to them in turn. */
  readonly urls: readonly string[];
  readonly perSecond: number;
  readonly seconds: number;
  /** The total, shared evenly. */
  readonly connections: number;
  /** Maximum of unanswered requests on one connection. When all are full, a request is not sent. */
  readonly depthMax: number;
  /** A slower or missing response counts as a timeout. */
  readonly timeoutMs: number;
};

export type OpenLoopResult = {
  readonly elapsedSeconds: number;
  /** Requests that were scheduled. */
  readonly due: number;
  /** Requests that were due when no connection had room. */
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
/** Handshakes begun at once: listen queues hold a few hundred. */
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
  let late = 0;
  let cut = 0;
  const byStatus: Record<string, number> = {};
  const acknowledged: number[] = [];
  const refused: number[] = [];
  return {
    due: () => due,
    onDue(sent: boolean) {
      due += 1;
      if (!sent) unsent += 1;
    },
    onResponse({ status, retryAfterSeconds, body }: HttpResponse, latencyMs: number) {
      answered += 1;
      if (latencyMs > timeoutMs) {
        late += 1;
        return;
      }
      byStatus[status] = (byStatus[status] ?? 0) + 1;
      if (status === 200) acknowledged.push(latencyMs);
      if (status !== 503 || !body.includes('"code":"overloaded"')) return;
      shed += 1;
      refused.push(latencyMs);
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
      timedOut: late + (due - unsent - answered - cut),
      cut,
      acknowledgedMs: summarizeLatencies(acknowledged),
      shedMs: summarizeLatencies(refused),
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
        for (let each = 0; each < unanswered; each++) freeList.put(position);
        open(position);
      },
    });
  }

  const filled = new Promise<void>((resolve) => {
    const opening = setInterval(() => {
      for (let each = 0; each < opensPerTick && slots.length < connections; each++) {
        open(slots.length);
      }
      if (slots.length < connections) return;
      clearInterval(opening);
      resolve();
    }, tickMs);
  });

  return {
    filled,
    /** @returns false when no connection has room */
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
  const ring = Int32Array.from({ length: connections * depthMax }, (_, at) => at % connections);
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
