/** Closed-loop puts of large values. They need HTTP/2's flow control, which `callLoop.ts` leaves out. */
import { setTimeout as delay } from "node:timers/promises";
import type { ClosedLoopResult } from "../closedLoop.ts";
import { summarizeLatencies } from "../openLoop.ts";
import type { CallLoopOptions } from "./callLoop.ts";
import { openChannel } from "./channel.ts";
import { encodeLargePut, paths } from "./operations.ts";

const silenceMsMax = 20_000;

/** Each connection overwrites its own key. Resolves only after the last puts are answered, but does not count them. */
export async function runLargePuts(
  options: Omit<CallLoopOptions, "operation">,
): Promise<ClosedLoopResult> {
  const { url, connections, seconds } = options;
  const messages = Array.from({ length: connections }, (_, number) => encodeLargePut(number));
  const latenciesMs: number[] = [];
  let [failed, isFinished] = [0, false];

  async function putRepeatedly(message: Uint8Array): Promise<void> {
    const channel = openChannel(new URL(url), paths.put, silenceMsMax);
    while (!isFinished && channel.isOpen()) {
      const sentMs = performance.now();
      try {
        await channel.call(message);
        if (!isFinished) latenciesMs.push(performance.now() - sentMs);
      } catch {
        failed += 1;
      }
    }
    channel.close();
  }

  const startedMs = performance.now();
  const clients = messages.map(putRepeatedly);
  await delay(seconds * 1_000);
  isFinished = true;
  const elapsedSeconds = (performance.now() - startedMs) / 1_000;
  await Promise.all(clients);
  const perSecond = latenciesMs.length / elapsedSeconds;
  return { perSecond, failed, latencyMs: summarizeLatencies(latenciesMs), elapsedSeconds };
}
