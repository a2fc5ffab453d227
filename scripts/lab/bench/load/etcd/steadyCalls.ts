/** Open-loop gRPC load: calls start at random times, whether or not the earlier ones are answered. */
import { setTimeout as delay } from "node:timers/promises";
import type { ClosedLoopResult } from "../closedLoop.ts";
import { summarizeLatencies } from "../openLoop.ts";
import { openChannel } from "./channel.ts";
import { encodeMessages, type Operation, paths } from "./operations.ts";

export type SteadyCallsOptions = {
  readonly url: string;
  readonly operation: Operation;
  readonly connections: number;
  readonly seconds: number;
  readonly perSecond: number;
};

const silenceMsMax = 20_000;

/**
 * Starts with `connections` connections, and opens another whenever all are busy. Resolves once every call has ended,
 * so that the slowest calls count too.
 */
export async function runSteadyCalls(options: SteadyCallsOptions): Promise<ClosedLoopResult> {
  const { url, operation, connections, seconds, perSecond } = options;
  const messages = encodeMessages(operation);
  const open = () => openChannel(new URL(url), paths[operation], silenceMsMax);
  const idleChannels = Array.from({ length: connections }, open);
  const latenciesMs: number[] = [];
  let failed = 0;

  async function call(message: Uint8Array): Promise<void> {
    const idle = idleChannels.pop();
    const channel = idle?.isOpen() ? idle : open();
    // Timers fire up to a millisecond late. That is not the server's latency, so the time counts from the sending.
    const sentMs = performance.now();
    try {
      await channel.call(message);
      latenciesMs.push(performance.now() - sentMs);
    } catch {
      failed += 1;
    }
    idleChannels.push(channel);
  }

  const randomOffsetMs = () => Math.random() * seconds * 1_000;
  const offsetsMs = Float64Array.from({ length: perSecond * seconds }, randomOffsetMs).sort();
  const calls: Promise<void>[] = [];
  const startedMs = performance.now();
  for (const [nth, offsetMs] of offsetsMs.entries()) {
    const remainingMs = startedMs + offsetMs - performance.now();
    if (remainingMs > 0) await delay(remainingMs);
    calls.push(call(messages[nth % messages.length] ?? new Uint8Array()));
  }
  await Promise.all(calls);
  for (const channel of idleChannels) channel.close();
  return {
    perSecond: latenciesMs.length / seconds,
    failed,
    latencyMs: summarizeLatencies(latenciesMs),
    elapsedSeconds: seconds,
  };
}
