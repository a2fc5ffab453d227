/** Fan-out: one key after another is put, the next once every watcher has seen the last. */
import { setTimeout as delay } from "node:timers/promises";
import type { ClosedLoopResult } from "../closedLoop.ts";
import { summarizeLatencies } from "../openLoop.ts";
import { openGrpc } from "./connection.ts";
import { benchPrefix, encodeBodies, paths, watchBody } from "./operations.ts";
import type { EtcdLoadOptions } from "./workloads.ts";

/** @returns the events that all watchers saw; latencies count from the sending of the put */
export async function runWatchers(
  options: Omit<EtcdLoadOptions, "workload">,
): Promise<ClosedLoopResult> {
  const { leader, follower, connections, seconds } = options;
  const bodies = encodeBodies("put");
  const latenciesMs: number[] = [];
  let [turn, failed, sentMs, isPut] = [0, 0, 0, false];
  // Each watcher first reports that it has begun.
  let pending = connections;

  const writer = openGrpc(new URL(leader), paths.put, {
    onMessage() {
      isPut = true;
    },
    onEnd() {
      if (isPut) countDown();
      else {
        failed += 1;
        put();
      }
    },
  });

  function put(): void {
    pending = connections + 1;
    isPut = false;
    sentMs = performance.now();
    writer.call(bodies[turn++ % bodies.length] ?? Buffer.alloc(0));
  }

  function countDown(): void {
    pending -= 1;
    if (pending === 0) put();
  }

  const watchers = Array.from({ length: connections }, () => {
    const watcher = openGrpc(new URL(follower), paths.watch, {
      onMessage() {
        if (sentMs > 0) latenciesMs.push(performance.now() - sentMs);
        countDown();
      },
      onEnd() {
        failed += 1;
      },
    });
    watcher.call(watchBody(benchPrefix));
    return watcher;
  });
  const startedMs = performance.now();
  await delay(seconds * 1_000);
  const elapsedSeconds = (performance.now() - startedMs) / 1_000;
  const result = { perSecond: latenciesMs.length / elapsedSeconds, failed, elapsedSeconds };
  for (const each of [writer, ...watchers]) each.close();
  return { ...result, latencyMs: summarizeLatencies(latenciesMs) };
}
