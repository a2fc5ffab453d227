/** Closed-loop load, for every protocol: each client makes its next call once the previous one has ended. */
import { setTimeout as delay } from "node:timers/promises";
import { pollUntil } from "../../../lib/wait.ts";
import type { HttpRequest } from "../subject.ts";
import { formatRequest, openConnection } from "./connection.ts";
import { type Latencies, summarizeLatencies } from "./openLoop.ts";

export type Client = {
  call(events: CallEvents): void;
  isOpen(): boolean;
  close(): void;
};

export type CallEvents = {
  /** Called for a successful response, or for each event that the call causes at a watcher. */
  onResponse(): void;
  onEnd(isSuccessful: boolean): void;
};

export type Observer = {
  /** @param sentMs when the call began */
  onResponse(sentMs: number): void;
  onFailure(): void;
  shouldContinue(nowMs: number): boolean;
};

export type ClosedLoopOptions = {
  /** Connections are spread evenly over the targets. */
  readonly targets: readonly HttpRequest[];
  readonly connections: number;
  readonly seconds: number;
};

export type ClosedLoopResult = {
  /** Successful calls per second. */
  readonly perSecond: number;
  /** Calls that were refused, or whose connection closed. */
  readonly failed: number;
  readonly latencyMs: Latencies;
  /** How long the load lasted. */
  readonly elapsedSeconds: number;
};

const drainTimeoutMs = 10_000;

/** Makes at least one call. Resolves after the last: once the observer has enough, or the connection is closed. */
export function callRepeatedly(client: Client, observer: Observer): Promise<void> {
  return new Promise((resolve) => {
    let sentMs = performance.now();
    const events: CallEvents = {
      onResponse: () => observer.onResponse(sentMs),
      onEnd(isSuccessful) {
        if (!isSuccessful) observer.onFailure();
        sentMs = performance.now();
        if (client.isOpen() && observer.shouldContinue(sentMs)) client.call(events);
        else resolve();
      },
    };
    client.call(events);
  });
}

/**
 * Counts the calls that end within `seconds`, and closes the clients. It waits for the remaining calls without counting
 * them, so that no call is executed after the run.
 */
export async function measureClients(
  clients: readonly Client[],
  seconds: number,
): Promise<ClosedLoopResult> {
  const latenciesMs: number[] = [];
  let failed = 0;
  let isFinished = false;
  let busyCount = clients.length;
  const observer: Observer = {
    onResponse(sentMs) {
      if (!isFinished) latenciesMs.push(performance.now() - sentMs);
    },
    onFailure() {
      if (!isFinished) failed += 1;
    },
    shouldContinue: () => !isFinished,
  };
  const startedMs = performance.now();
  for (const client of clients) void callRepeatedly(client, observer).then(() => busyCount--);
  await delay(seconds * 1_000);
  isFinished = true;
  const elapsedSeconds = (performance.now() - startedMs) / 1_000;
  await pollUntil(() => busyCount === 0, drainTimeoutMs);
  for (const client of clients) client.close();
  const perSecond = latenciesMs.length / elapsedSeconds;
  return { perSecond, failed, latencyMs: summarizeLatencies(latenciesMs), elapsedSeconds };
}

/** Sends HTTP/1.1 requests. Only the status 200 counts as a success. */
export function runClosedLoop(options: ClosedLoopOptions): Promise<ClosedLoopResult> {
  const { targets, connections, seconds } = options;
  const clients = Array.from({ length: connections }, (_, position) => {
    const target = targets[position % targets.length];
    if (target === undefined) throw new Error("expected at least one target");
    return openHttpClient(target);
  });
  return measureClients(clients, seconds);
}

function openHttpClient(target: HttpRequest): Client {
  const request = formatRequest(target);
  let current: CallEvents | null = null;
  const connection = openConnection(new URL(target.url), {
    onResponse({ status }) {
      if (status === 200) current?.onResponse();
      current?.onEnd(status === 200);
    },
    onEnd(unanswered) {
      if (unanswered > 0) current?.onEnd(false);
    },
  });
  return {
    ...connection,
    call(events) {
      current = events;
      // The loop measures the latency, so the connection needs no time.
      connection.send(request, 0);
    },
  };
}
