/** A closed loop of calls: each connection makes its next one when the last is answered. */
import { setTimeout as delay } from "node:timers/promises";
import type { ClosedLoopResult } from "../closedLoop.ts";
import { latenciesOf } from "../openLoop.ts";
import { type GrpcConnection, openGrpc } from "./connection.ts";
import { bodiesOf, type Operation, paths } from "./operations.ts";

export type CallOrder = {
  readonly url: string;
  readonly operation: Operation;
  readonly connections: number;
  readonly seconds: number;
};

export async function runCalls(order: CallOrder): Promise<ClosedLoopResult> {
  const { url, operation, connections, seconds } = order;
  const bodies = bodiesOf(operation);
  const latenciesMs: number[] = [];
  let [turn, failed, isOver] = [0, 0, false];

  function open(): GrpcConnection {
    let [sinceMs, isAnswered] = [0, false];
    const next = () => {
      sinceMs = performance.now();
      isAnswered = false;
      connection.call(bodies[turn++ % bodies.length] ?? Buffer.alloc(0));
    };
    const connection = openGrpc(new URL(url), paths[operation], {
      onMessage() {
        isAnswered = true;
      },
      onEnd() {
        if (isOver) return;
        if (isAnswered) latenciesMs.push(performance.now() - sinceMs);
        else failed += 1;
        next();
      },
    });
    next();
    return connection;
  }

  const startedMs = performance.now();
  const opened = Array.from({ length: connections }, open);
  await delay(seconds * 1_000);
  isOver = true;
  const elapsedSeconds = (performance.now() - startedMs) / 1_000;
  for (const connection of opened) connection.close();
  const perSecond = latenciesMs.length / elapsedSeconds;
  return { perSecond, failed, latencyMs: latenciesOf(latenciesMs), elapsedSeconds };
}
