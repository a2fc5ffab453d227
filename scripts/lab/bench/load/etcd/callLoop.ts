/** Closed-loop gRPC load: each connection makes its next call once the previous one is answered. */
import { setTimeout as delay } from "node:timers/promises";
import type { ClosedLoopResult } from "../closedLoop.ts";
import { summarizeLatencies } from "../openLoop.ts";
import { type GrpcConnection, openGrpc } from "./connection.ts";
import { encodeBodies, type Operation, paths } from "./operations.ts";

export type CallLoopOptions = {
  readonly url: string;
  readonly operation: Operation;
  readonly connections: number;
  readonly seconds: number;
};

export async function runCalls(options: CallLoopOptions): Promise<ClosedLoopResult> {
  const { url, operation, connections, seconds } = options;
  const bodies = encodeBodies(operation);
  const latenciesMs: number[] = [];
  let [callCount, failed, isFinished] = [0, 0, false];

  function startClient(): GrpcConnection {
    let [sentMs, hasResponse] = [0, false];
    const sendNextCall = () => {
      sentMs = performance.now();
      hasResponse = false;
      connection.call(bodies[callCount++ % bodies.length] ?? Buffer.alloc(0));
    };
    const connection = openGrpc(new URL(url), paths[operation], {
      onMessage() {
        hasResponse = true;
      },
      onEnd() {
        if (isFinished) return;
        if (hasResponse) latenciesMs.push(performance.now() - sentMs);
        else failed += 1;
        sendNextCall();
      },
    });
    sendNextCall();
    return connection;
  }

  const startedMs = performance.now();
  const openConnections = Array.from({ length: connections }, startClient);
  await delay(seconds * 1_000);
  isFinished = true;
  const elapsedSeconds = (performance.now() - startedMs) / 1_000;
  for (const connection of openConnections) connection.close();
  const perSecond = latenciesMs.length / elapsedSeconds;
  return { perSecond, failed, latencyMs: summarizeLatencies(latenciesMs), elapsedSeconds };
}
