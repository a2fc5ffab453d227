/** The loads of the benchmark. All use etcd's own API, so every subject does the same work. */
import type { ClosedLoopResult } from "../closedLoop.ts";
import { runCalls } from "./callLoop.ts";
import { runLeases } from "./leases.ts";
import { runWatchers } from "./watchers.ts";

export const workloads = ["put", "txn", "range", "watch", "lease"] as const;
export type Workload = (typeof workloads)[number];

export type EtcdLoadOptions = {
  readonly workload: Workload;
  /** Gets the writes. */
  readonly leader: string;
  /** Gets the ranges and watches: a linearizable read costs the most at a follower. */
  readonly follower: string;
  readonly connections: number;
  readonly seconds: number;
};

export function runEtcdLoad({ workload, ...options }: EtcdLoadOptions): Promise<ClosedLoopResult> {
  switch (workload) {
    case "put":
    case "txn":
      return runCalls({ ...options, url: options.leader, operation: workload });
    case "range":
      return runCalls({ ...options, url: options.follower, operation: workload });
    case "watch":
      return runWatchers(options);
    case "lease":
      return runLeases(options);
    default:
      return workload satisfies never;
  }
}
