/** A closed loop: each connection sends its next request when the last is answered. */
import { setTimeout as delay } from "node:timers/promises";
import { becomes } from "../../../lib/wait.ts";
import type { Target } from "../subject.ts";
import { type Connection, openConnection, requestText } from "./connection.ts";
import { type Latencies, latenciesOf } from "./openLoop.ts";

export type ClosedLoopOrder = {
  /** Connections are spread evenly over the targets. */
  readonly targets: readonly Target[];
  readonly connections: number;
  readonly seconds: number;
};

export type ClosedLoopResult = {
  /** Successful requests: those that HTTP/1.1 answers with 200. */
  readonly perSecond: number;
  /** Requests with another answer, or whose connection ended. */
  readonly failed: number;
  readonly latencyMs: Latencies;
  /** How long the load lasted. */
  readonly elapsedSeconds: number;
};

/** Resolves once the last requests are answered too, so that none is carried out later. */
export async function runClosedLoop(order: ClosedLoopOrder): Promise<ClosedLoopResult> {
  const { targets, connections, seconds } = order;
  const latenciesMs: number[] = [];
  let failed = 0;
  let over = false;
  const clients = Array.from({ length: connections }, (_, position): Connection => {
    const target = targets[position % targets.length];
    if (target === undefined) throw new Error("expected at least one target");
    const request = requestText(target);
    const client = openConnection(new URL(target.url), {
      onAnswer({ status }, latencyMs) {
        if (over) return;
        if (status === 200) latenciesMs.push(latencyMs);
        else failed += 1;
        client.send(request, performance.now());
      },
      onEnd(unanswered) {
        if (!over) failed += unanswered;
      },
    });
    client.send(request, performance.now());
    return client;
  });
  const startedMs = performance.now();
  await delay(seconds * 1_000);
  over = true;
  const elapsedSeconds = (performance.now() - startedMs) / 1_000;
  const isAnswered = (client: Connection) => !client.isOpen() || client.outstanding() === 0;
  await becomes(() => clients.every(isAnswered), lastAnswersMs);
  for (const client of clients) client.close();
  const perSecond = latenciesMs.length / elapsedSeconds;
  return { perSecond, failed, latencyMs: latenciesOf(latenciesMs), elapsedSeconds };
}

const lastAnswersMs = 10_000;
