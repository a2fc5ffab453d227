/** The loads of the benchmark. All use etcd's own API, so every subject does the same work. */
import type { ClosedLoopResult } from "../closedLoop.ts";
import { runCalls } from "./callLoop.ts";
import { runLeases } from "./leases.ts";
import { runWatchers } from "./watchers.ts";

export const workloads = ["put", "txn", "range", "watch", "lease"] as const;
export type Workload = (typeof workloads)[number];

export type EtcdOrder = {
  readonly workload: Workload;
  /** Gets the writes. */
  readonly leader: string;
  /** Gets the ranges and watches: a linearizable read costs the most at a follower. */
  readonly follower: string;
  readonly connections: number;
  readonly seconds: number;
};

export function runEtcdLoad({ workload, ...order }: EtcdOrder): Promise<ClosedLoopResult> {
  switch (workload) {
    case "put":
    case "txn":
      return runCalls({ ...order, url: order.leader, operation: workload });
    case "range":
      return runCalls({ ...order, url: order.follower, operation: workload });
    case "watch":
      return runWatchers(order);
    case "lease":
      return runLeases(order);
    default:
      return workload satisfies never;
  }
}
