/** Collects the changes to this member's replicas that the cluster has not recorded yet. */
import type { Heartbeat, Replica } from "../tables.ts";
import type { Boot } from "./boot.ts";
import type { ReplicaSupervisor } from "./replica.ts";
import type { ReplicaReport } from "./watch.ts";

/** @param assignedReplicas this member's replicas, keyed by `NAME/ID` like `supervisors` */
export function pendingReports(
  supervisors: ReadonlyMap<
    string,
    Pick<ReplicaSupervisor, "report" | "isRemoved" | "isClaimedHere">
  >,
  assignedReplicas: ReadonlyMap<string, Replica>,
  boot: Pick<Boot, "mayRunElsewhere">,
): Pick<Heartbeat, "replicas" | "gone"> {
  const gone: string[] = [];
  const changed: [string, ReplicaReport][] = [];
  for (const [replicaKey, supervisor] of supervisors) {
    const row = assignedReplicas.get(replicaKey);
    if (row === undefined) continue;
    if (supervisor.isRemoved() && (supervisor.isClaimedHere() || !boot.mayRunElsewhere(row))) {
      gone.push(replicaKey);
      continue;
    }
    const report = pickReported(supervisor.report());
    if (JSON.stringify(report) !== JSON.stringify(pickReported(row)))
      changed.push([replicaKey, report]);
  }
  return { gone, replicas: Object.fromEntries(changed) };
}

function pickReported(report: ReplicaReport): ReplicaReport {
  const { state, reason, exitCode, restarts, urls, listening, hasImageCheck } = report;
  return {
    state,
    reason,
    exitCode,
    restarts,
    urls,
    ...(listening !== undefined && { listening }),
    ...(hasImageCheck !== undefined && { hasImageCheck }),
  };
}

/**
 * Like `pendingReports`, for a member that was started without a container engine. Its replicas are reported as gone,
 * so that they start elsewhere. But a replica that must not run twice may still be running here, so it has to wait for
 * the engine.
 *
 * @param assignedReplicas this member's replicas, keyed by `NAME/ID`
 */
export function pendingWithoutEngine(
  assignedReplicas: ReadonlyMap<string, Replica>,
  reason: string | null,
): Pick<Heartbeat, "replicas" | "gone"> {
  // Lost replicas were already replaced.
  const activeReplicas = [...assignedReplicas].filter(([, { state }]) => state !== "lost");
  const gone = activeReplicas
    .filter(([, replica]) => replica.stopAfterDisconnectMs === null)
    .map(([replicaKey]) => replicaKey);
  const waiting = activeReplicas.flatMap(([replicaKey, replica]): [string, ReplicaReport][] => {
    const { stopAfterDisconnectMs, exitCode, restarts } = replica;
    if (stopAfterDisconnectMs === null || (replica.state === "exited" && replica.reason === reason))
      return [];
    return [[replicaKey, { state: "exited", reason, exitCode, restarts, urls: [] }]];
  });
  return { gone, replicas: Object.fromEntries(waiting) };
}
