/** Collects what the cluster does not know yet about this member's replicas. */
import type { Heartbeat, Replica } from "../tables.ts";
import type { Boot } from "./boot.ts";
import type { ReplicaSupervisor } from "./replica.ts";
import type { ReplicaReport } from "./watch.ts";

/** @param own by `NAME/ID`, like `supervisors` */
export function pendingReports(
  supervisors: ReadonlyMap<string, Pick<ReplicaSupervisor, "report" | "isGone" | "wasHere">>,
  own: ReadonlyMap<string, Replica>,
  boot: Pick<Boot, "mayRunElsewhere">,
): Pick<Heartbeat, "replicas" | "gone"> {
  const gone: string[] = [];
  const changed: [string, ReplicaReport][] = [];
  for (const [replicaKey, supervisor] of supervisors) {
    const row = own.get(replicaKey);
    if (row === undefined) continue;
    if (supervisor.isGone() && (supervisor.wasHere() || !boot.mayRunElsewhere(row))) {
      gone.push(replicaKey);
      continue;
    }
    const { state, reason, exitCode, restarts, urls } = supervisor.report();
    const isSame =
      row.state === state &&
      row.reason === reason &&
      row.exitCode === exitCode &&
      row.restarts === restarts &&
      JSON.stringify(row.urls) === JSON.stringify(urls);
    if (!isSame) changed.push([replicaKey, { state, reason, exitCode, restarts, urls }]);
  }
  return { gone, replicas: Object.fromEntries(changed) };
}

/**
 * The same for a member that was started without a container engine. Its replicas run elsewhere from now on. But a
 * replica that must not run twice, and may still run here, has to wait for the engine.
 *
 * @param own by `NAME/ID`
 */
export function pendingWithoutEngine(
  own: ReadonlyMap<string, Replica>,
  reason: string | null,
): Pick<Heartbeat, "replicas" | "gone"> {
  // Lost replicas were already replaced.
  const all = [...own].filter(([, { state }]) => state !== "lost");
  const gone = all
    .filter(([, replica]) => replica.stopAfterDisconnectMs === null)
    .map(([replicaKey]) => replicaKey);
  const waiting = all.flatMap(([replicaKey, replica]): [string, ReplicaReport][] => {
    const { stopAfterDisconnectMs, exitCode, restarts } = replica;
    if (stopAfterDisconnectMs === null || (replica.state === "exited" && replica.reason === reason))
      return [];
    return [[replicaKey, { state: "exited", reason, exitCode, restarts, urls: [] }]];
  });
  return { gone, replicas: Object.fromEntries(waiting) };
}
