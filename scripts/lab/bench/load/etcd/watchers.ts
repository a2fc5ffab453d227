/** Fan-out: one key after another is put, the next once every watcher has seen the last. */
import { setTimeout as delay } from "node:timers/promises";
import type { ClosedLoopResult } from "../closedLoop.ts";
import { latenciesOf } from "../openLoop.ts";
import { openGrpc } from "./connection.ts";
import type { EtcdOrder } from "./load.ts";
import { benchPrefix, bodiesOf, paths, watchBody } from "./operations.ts";

/** @returns the events that all watchers saw; latencies count from the sending of the put */
export async function runWatchers(order: Omit<EtcdOrder, "workload">): Promise<ClosedLoopResult> {
  const { leader, follower, connections, seconds } = order;
  const bodies = bodiesOf("put");
  const latenciesMs: number[] = [];
  let [turn, failed, sentMs, isPut] = [0, 0, 0, false];
  // Each watcher first reports that it has begun.
  let awaited = connections;

  const writer = openGrpc(new URL(leader), paths.put, {
    onMessage() {
      isPut = true;
    },
    onEnd() {
      if (isPut) seen();
      else {
        failed += 1;
        put();
      }
    },
  });

  function put(): void {
    awaited = connections + 1;
    isPut = false;
    sentMs = performance.now();
    writer.call(bodies[turn++ % bodies.length] ?? Buffer.alloc(0));
  }

  function seen(): void {
    awaited -= 1;
    if (awaited === 0) put();
  }

  const watchers = Array.from({ length: connections }, () => {
    const watcher = openGrpc(new URL(follower), paths.watch, {
      onMessage() {
        if (sentMs > 0) latenciesMs.push(performance.now() - sentMs);
        seen();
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
  return { ...result, latencyMs: latenciesOf(latenciesMs) };
}
