/**
 * Calls with the metadata `hasleader: true`, which etcd's clients send for `WithRequireLeader`. A member that has lost
 * its leader refuses them, and ends their streams, so that the client can go to another member.
 */

import type { NodeApi } from "../../runtime/nodeApi.ts";
import { EtcdError } from "../../stateMachine/etcd/errors.ts";

type EndStream = (error: EtcdError) => void;
/** All streams of a member share one timer. */
type Monitor = { readonly streams: Set<EndStream>; readonly timer: NodeJS.Timeout };

const monitors = new WeakMap<NodeApi, Monitor>();
const checkEveryMs = 250;

/** @param value the value of the metadata `hasleader`. As in etcd, only the exact string "true" counts. */
export function requiresLeader(value: unknown): boolean {
  return value === "true";
}

/** Calls `end` once, when the member has lost its leader, unless `signal` aborts before. */
export function endOnLeaderLoss(service: NodeApi, signal: AbortSignal, end: EndStream): void {
  if (signal.aborted) return;
  const { streams } = monitors.get(service) ?? startMonitor(service);
  streams.add(end);
  signal.addEventListener("abort", () => streams.delete(end));
}

function startMonitor(service: NodeApi): Monitor {
  const streams = new Set<EndStream>();

  function check(): void {
    if (streams.size > 0 && !service.isLeaderLost()) return;
    clearInterval(monitor.timer);
    monitors.delete(service);
    const error = new EtcdError("noLeader");
    for (const end of streams) end(error);
  }

  const monitor = { streams, timer: setInterval(check, checkEveryMs).unref() };
  monitors.set(service, monitor);
  return monitor;
}
