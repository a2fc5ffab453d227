/** Collects what the cluster does not know yet about this member's replicas. */
import type { Replica, Sign } from "../tables.ts";
import type { Boot } from "./boot.ts";
import type { Keeper } from "./replica.ts";
import type { ReplicaReport } from "./watch.ts";

/** @param own by `NAME/ID`, like `keepers` */
export function pendingReports(
  keepers: ReadonlyMap<string, Pick<Keeper, "report" | "isGone" | "wasHere">>,
  own: ReadonlyMap<string, Replica>,
  boot: Pick<Boot, "mayRunElsewhere">,
): Pick<Sign, "replicas" | "gone"> {
  const gone: string[] = [];
  const changed: [string, ReplicaReport][] = [];
  for (const [place, keeper] of keepers) {
    const row = own.get(place);
    if (row === undefined) continue;
    if (keeper.isGone() && (keeper.wasHere() || !boot.mayRunElsewhere(row))) {
      gone.push(place);
      continue;
    }
    const { state, reason, exitCode, restarts, urls } = keeper.report();
    const isSame =
      row.state === state &&
      row.reason === reason &&
      row.exitCode === exitCode &&
      row.restarts === restarts &&
      JSON.stringify(row.urls) === JSON.stringify(urls);
    if (!isSame) changed.push([place, { state, reason, exitCode, restarts, urls }]);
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
): Pick<Sign, "replicas" | "gone"> {
  // Lost replicas were already replaced.
  const all = [...own].filter(([, { state }]) => state !== "lost");
  const gone = all
    .filter(([, replica]) => replica.stopAfterDisconnectMs === null)
    .map(([place]) => place);
  const waiting = all.flatMap(([place, replica]): [string, ReplicaReport][] => {
    const { stopAfterDisconnectMs, exitCode, restarts } = replica;
    if (stopAfterDisconnectMs === null || (replica.state === "exited" && replica.reason === reason))
      return [];
    return [[place, { state: "exited", reason, exitCode, restarts, urls: [] }]];
  });
  return { gone, replicas: Object.fromEntries(waiting) };
}
