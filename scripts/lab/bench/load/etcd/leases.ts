/** Leases that nobody renews, granted one after another while others put keys. */
import { setTimeout as delay } from "node:timers/promises";
import { watchResponse } from "../../../../../node/src/stateMachine/etcd/schema.ts";
import { decode } from "../../../../../node/src/stateMachine/etcd/wire.ts";
import { pollUntil } from "../../../../lib/wait.ts";
import type { ClosedLoopResult } from "../closedLoop.ts";
import { summarizeLatencies } from "../openLoop.ts";
import { runCalls } from "./callLoop.ts";
import { openGrpc } from "./connection.ts";
import { leaseBodies, leasePrefix, paths, watchBody } from "./operations.ts";
import type { EtcdLoadOptions } from "./workloads.ts";

/** The shortest time that etcd grants. */
const ttlSeconds = 2;
const lateMsMax = 10_000;

/**
 * @returns figures for the leases that expired. A latency is how late a lease expired, counted from when its grant was
 * sent. Leases that expired early or not at all count as failed.
 */
export async function runLeases(
  options: Omit<EtcdLoadOptions, "workload">,
): Promise<ClosedLoopResult> {
  const { leader, connections, seconds } = options;
  const dueMs = new Map<string, number>();
  const lateMs: number[] = [];
  let early = 0;
  const watcher = openGrpc(new URL(leader), paths.watch, {
    onMessage(message) {
      for (const { type, kv } of decode(watchResponse, message).events) {
        const due = dueMs.get(kv?.key ?? "");
        if (type !== "DELETE" || due === undefined) continue;
        dueMs.delete(kv?.key ?? "");
        const late = performance.now() - due;
        if (late < 0) early += 1;
        else lateMs.push(late);
      }
    },
    onEnd: () => undefined,
  });
  watcher.call(watchBody(leasePrefix));
  const puts = runCalls({ url: leader, operation: "put", connections, seconds });
  await grantFor(seconds, leader, dueMs);
  const { elapsedSeconds, failed } = await puts;
  await pollUntil(() => dueMs.size === 0, ttlSeconds * 1_000 + lateMsMax);
  watcher.close();
  return {
    perSecond: lateMs.length / elapsedSeconds,
    failed: failed + early + dueMs.size,
    latencyMs: summarizeLatencies(lateMs),
    elapsedSeconds,
  };
}

/** @param dueMs receives each key with the earliest time at which it may expire */
async function grantFor(seconds: number, url: string, dueMs: Map<string, number>): Promise<void> {
  const [grants, puts] = [createCaller(url, paths.grant), createCaller(url, paths.put)];
  const endsMs = performance.now() + seconds * 1_000;
  // Differs from the ids of earlier runs, whose leases may still be there.
  for (let number = Date.now(); performance.now() < endsMs; number += 1) {
    const { key, grant, put } = leaseBodies(number, ttlSeconds);
    const due = performance.now() + ttlSeconds * 1_000;
    if ((await grants.call(grant)) && (await puts.call(put))) dueMs.set(key, due);
    await delay(grantIntervalMs);
  }
  for (const each of [grants, puts]) each.close();
}

/** Pause between grants: how fast leases can be granted is not what is measured. */
const grantIntervalMs = 5;

function createCaller(url: string, path: string) {
  let hasResponse = false;
  let ended: (hasResponse: boolean) => void = () => undefined;
  const connection = openGrpc(new URL(url), path, {
    onMessage() {
      hasResponse = true;
    },
    onEnd: () => ended(hasResponse),
  });
  return {
    ...connection,
    /** @returns whether it succeeded */
    call(body: Buffer): Promise<boolean> {
      hasResponse = false;
      return new Promise((resolve) => {
        ended = resolve;
        connection.call(body);
      });
    },
  };
}
