/** The benchmark's workloads. All use etcd's API, so every system under test does the same work. */

import type { ClosedLoopResult } from "../closedLoop.ts";
import { runCalls } from "./callLoop.ts";
import { runLeases } from "./leases.ts";
import { runWatchers } from "./watchers.ts";
import type { EtcdLoadOptions } from "./workloads.ts";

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
