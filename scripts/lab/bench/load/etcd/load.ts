/** The benchmark's workloads. All use etcd's API, so every system under test does the same work. */

import { type ClosedLoopResult, measureClients } from "../closedLoop.ts";
import { openClients } from "./clients.ts";
import { runLeases } from "./leases.ts";
import { runSteadyCalls } from "./steadyCalls.ts";
import { type EtcdLoadOptions, steadyPerSecond } from "./workloads.ts";

export async function runEtcdLoad(options: EtcdLoadOptions): Promise<ClosedLoopResult> {
  const { workload, leader, connections, seconds } = options;
  const steady = { url: leader, connections, seconds, perSecond: steadyPerSecond };
  switch (workload) {
    case "lease":
      return runLeases(options);
    case "steady-put":
      return runSteadyCalls({ ...steady, operation: "put" });
    case "steady-range":
      return runSteadyCalls({ ...steady, operation: "range" });
    case "leader-range":
      return runEtcdLoad({ ...options, workload: "range", follower: leader });
    default:
      return measureClients(await openClients({ workload, connections }, options), seconds);
  }
}
