/** The lease workload: grants leases one after another and lets them expire, while other clients put keys. */
import { setTimeout as delay } from "node:timers/promises";
import { watchResponse } from "../../../../../node/src/stateMachine/etcd/schema.ts";
import { decode } from "../../../../../node/src/stateMachine/etcd/wire.ts";
import { pollUntil } from "../../../../lib/wait.ts";
import { type ClosedLoopResult, measureClients } from "../closedLoop.ts";
import { summarizeLatencies } from "../openLoop.ts";
import { openChannel } from "./channel.ts";
import { openClients } from "./clients.ts";
import { openGrpc } from "./connection.ts";
import { leaseMessages, leasePrefix, paths, watchBody } from "./operations.ts";
import type { EtcdLoadOptions } from "./workloads.ts";

/** The shortest TTL that etcd grants. */
const ttlSeconds = 2;
const lateMsMax = 10_000;

/**
 * @returns figures for the leases that expired. The latency is how late a lease expired, with its TTL counted from when
 * the grant was sent. Leases that expired early or not at all count as failed.
 */
export async function runLeases(
  options: Omit<EtcdLoadOptions, "workload">,
): Promise<ClosedLoopResult> {
  const { leader, connections, seconds } = options;
  const expiryMsByKey = new Map<string, number>();
  const expiryDelaysMs: number[] = [];
  let expiredEarlyCount = 0;

  function onMessage(message: Buffer): void {
    for (const { type, kv } of decode(watchResponse, message).events) {
      const expiryMs = expiryMsByKey.get(kv?.key ?? "");
      if (type !== "DELETE" || expiryMs === undefined) continue;
      expiryMsByKey.delete(kv?.key ?? "");
      const delayMs = performance.now() - expiryMs;
      if (delayMs < 0) expiredEarlyCount += 1;
      else expiryDelaysMs.push(delayMs);
    }
  }

  const watcher = openGrpc(new URL(leader), paths.watch);
  watcher.stream(watchBody(leasePrefix), onMessage, () => undefined);
  const puts = measureClients(
    await openClients({ workload: "put", connections }, options),
    seconds,
  );
  await grantLeases(seconds, leader, expiryMsByKey);
  const { elapsedSeconds, failed } = await puts;
  await pollUntil(() => expiryMsByKey.size === 0, ttlSeconds * 1_000 + lateMsMax);
  watcher.close();
  return {
    perSecond: expiryDelaysMs.length / elapsedSeconds,
    failed: failed + expiredEarlyCount + expiryMsByKey.size,
    latencyMs: summarizeLatencies(expiryDelaysMs),
    elapsedSeconds,
  };
}

/** @param expiryMsByKey is filled with each key and the earliest time at which it may expire */
async function grantLeases(
  seconds: number,
  url: string,
  expiryMsByKey: Map<string, number>,
): Promise<void> {
  const grants = openChannel(new URL(url), paths.grant);
  const puts = openChannel(new URL(url), paths.put);
  const endsMs = performance.now() + seconds * 1_000;
  // Ids start at the current time, so that they differ from those of earlier runs, whose leases may still exist.
  for (let number = Date.now(); performance.now() < endsMs; number += 1) {
    const { key, grant, put } = leaseMessages(number, ttlSeconds);
    const expiryMs = performance.now() + ttlSeconds * 1_000;
    try {
      await grants.call(grant);
      await puts.call(put);
      expiryMsByKey.set(key, expiryMs);
    } catch {
      // Without a lease and its key, there is no expiry to measure.
    }
    await delay(grantIntervalMs);
  }
  for (const channel of [grants, puts]) channel.close();
}

/** The pause between grants. This workload does not measure how fast leases can be granted. */
const grantIntervalMs = 5;
