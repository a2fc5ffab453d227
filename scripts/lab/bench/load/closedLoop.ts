/** Closed-loop load: each connection sends its next request once the previous one is answered. */
import { setTimeout as delay } from "node:timers/promises";
import { pollUntil } from "../../../lib/wait.ts";
import type { HttpRequest } from "../subject.ts";
import { type Connection, formatRequest, openConnection } from "./connection.ts";
import { type Latencies, summarizeLatencies } from "./openLoop.ts";

export type ClosedLoopOptions = {
  /** Connections are spread evenly over the targets. */
  readonly targets: readonly HttpRequest[];
  readonly connections: number;
  readonly seconds: number;
};

export type ClosedLoopResult = {
  /** Successful requests (status 200) per second. */
  readonly perSecond: number;
  /** Requests with another status, or whose connection closed. */
  readonly failed: number;
  readonly latencyMs: Latencies;
  /** How long the load lasted. */
  readonly elapsedSeconds: number;
};

/** Resolves only after the last requests are answered, so that no request is executed after the run. */
export async function runClosedLoop(options: ClosedLoopOptions): Promise<ClosedLoopResult> {
  const { targets, connections, seconds } = options;
  const latenciesMs: number[] = [];
  let failed = 0;
  let isFinished = false;
  const clients = Array.from({ length: connections }, (_, position): Connection => {
    const target = targets[position % targets.length];
    if (target === undefined) throw new Error("expected at least one target");
    const request = formatRequest(target);
    const client = openConnection(new URL(target.url), {
      onResponse({ status }, latencyMs) {
        if (isFinished) return;
        if (status === 200) latenciesMs.push(latencyMs);
        else failed += 1;
        client.send(request, performance.now());
      },
      onEnd(unanswered) {
        if (!isFinished) failed += unanswered;
      },
    });
    client.send(request, performance.now());
    return client;
  });
  const startedMs = performance.now();
  await delay(seconds * 1_000);
  isFinished = true;
  const elapsedSeconds = (performance.now() - startedMs) / 1_000;
  const isDrained = (client: Connection) => !client.isOpen() || client.outstanding() === 0;
  await pollUntil(() => clients.every(isDrained), drainTimeoutMs);
  for (const client of clients) client.close();
  const perSecond = latenciesMs.length / elapsedSeconds;
  return { perSecond, failed, latencyMs: summarizeLatencies(latenciesMs), elapsedSeconds };
}

const drainTimeoutMs = 10_000;
