/**
 * The watch fan-out workload: puts one key at a time, and sends the next put once every watcher has seen the previous
 * one.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { ClosedLoopResult } from "../closedLoop.ts";
import { summarizeLatencies } from "../openLoop.ts";
import { openGrpc } from "./connection.ts";
import { benchPrefix, encodeBodies, paths, watchBody } from "./operations.ts";
import type { EtcdLoadOptions } from "./workloads.ts";

/** @returns figures for the events received by all watchers together; latency is measured from when the put was sent */
export async function runWatchers(
  options: Omit<EtcdLoadOptions, "workload">,
): Promise<ClosedLoopResult> {
  const { leader, follower, connections, seconds } = options;
  const bodies = encodeBodies("put");
  const latenciesMs: number[] = [];
  let [putCount, failed, sentMs, isPutAcknowledged] = [0, 0, 0, false];
  // The first put waits until every watch has been confirmed as created.
  let pending = connections;

  const writer = openGrpc(new URL(leader), paths.put, {
    onMessage() {
      isPutAcknowledged = true;
    },
    onEnd() {
      if (isPutAcknowledged) countDown();
      else {
        failed += 1;
        put();
      }
    },
  });

  function put(): void {
    pending = connections + 1;
    isPutAcknowledged = false;
    sentMs = performance.now();
    writer.call(bodies[putCount++ % bodies.length] ?? Buffer.alloc(0));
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
  for (const connection of [writer, ...watchers]) connection.close();
  return { ...result, latencyMs: summarizeLatencies(latenciesMs) };
}
