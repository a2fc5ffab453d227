/** The benchmark's workloads. All use etcd's API, so every system under test does the same work. */

import type { ClosedLoopResult } from "../closedLoop.ts";
import { runCalls } from "./callLoop.ts";
import { runLargePuts } from "./largePuts.ts";
import { runLeases } from "./leases.ts";
import { runSteadyCalls } from "./steadyCalls.ts";
import { runWatchers } from "./watchers.ts";
import { type EtcdLoadOptions, steadyPerSecond } from "./workloads.ts";

export function runEtcdLoad({ workload, ...options }: EtcdLoadOptions): Promise<ClosedLoopResult> {
  const atLeader = { ...options, url: options.leader };
  switch (workload) {
    case "put":
    case "txn":
      return runCalls({ ...atLeader, operation: workload });
    case "range":
      return runCalls({ ...options, url: options.follower, operation: workload });
    case "watch":
      return runWatchers(options);
    case "lease":
      return runLeases(options);
    case "leader-range":
      return runCalls({ ...atLeader, operation: "range" });
    case "steady-put":
      return runSteadyCalls({ ...atLeader, operation: "put", perSecond: steadyPerSecond });
    case "steady-range":
      return runSteadyCalls({ ...atLeader, operation: "range", perSecond: steadyPerSecond });
    case "large-put":
      return runLargePuts(atLeader);
    default:
      return workload satisfies never;
  }
}
