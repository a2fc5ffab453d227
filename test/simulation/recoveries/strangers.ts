/**
 * Channels between the clusters before and after a recovery. Real ones exist only while both views list the other side,
 * which takes a lagging endpoint. Here they are open whatever the views show, so the core alone keeps the clusters apart.
 */
import { clusterAt } from "../names.ts";
import type { Process } from "../process/process.ts";
import type { World } from "../world/world.ts";

/** The newest process at each site of the other clusters, if `process` has a channel to it. */
export function listStrangers(world: World, process: Process): readonly Process[] {
  return world.clusters
    .filter((cluster) => cluster !== world)
    .flatMap(({ hosts }) => hosts.flatMap(({ processes }) => processes.slice(-1)))
    .filter((stranger) => hearsStranger(process, stranger) && hearsStranger(stranger, process));
}

/**
 * A replica with an empty log takes the log of any leader that its view names, like a pending node. So if its view may
 * show the stranger's cluster, it relies on that leader not to connect to a node that the contract does not list.
 */
export function hearsStranger({ replica, site, paused }: Process, stranger: Process): boolean {
  const { log, view } = replica();
  if (view === null || paused()) return false;
  return log.last.index > 0 || (stranger.site < site && view.recoveries === clusterAt(site));
}
