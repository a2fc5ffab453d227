/**
 * Accesses volumes from short-lived containers, because a stopped node has no running container in which to execute
 * commands.
 *
 * Copies of disks are stored in the volume of the guest agents' sockets. `docker compose down --volumes` removes that
 * volume with the cluster, which matters because a copy must not outlive the chain that it belongs to.
 */

import { nodeName } from "../../clusterAccess/addresses.ts";
import { type NodeContainer, paths } from "../../clusterAccess/docker/clusterContainers.ts";
import { runOnVolumes } from "../../clusterAccess/docker/runOnVolumes.ts";

export type CopyPurpose = "saved" | "clones";

export function copyPath(purpose: CopyPurpose, number: number): string {
  return `${paths.sockets}/faults/${purpose}/${nodeName(number)}`;
}

/** The node must not write meanwhile. The new copy replaces an old one once it is complete. */
export async function copyDisk(node: NodeContainer, purpose: CopyPurpose): Promise<void> {
  const destination = copyPath(purpose, node.number);
  const temporaryPath = `${destination}.next`;
  await runOnVolumes(node, [
    `rm -rf ${temporaryPath}`,
    `mkdir -p ${temporaryPath}`,
    `cp -a ${paths.data}/. ${temporaryPath}`,
    // The lock belongs to the running process, and is not part of the data.
    `find ${temporaryPath} -name lock -delete -o -name lock.holder -delete`,
    `rm -rf ${destination}`,
    `mv ${temporaryPath} ${destination}`,
  ]);
}

export async function isSaved(node: NodeContainer): Promise<boolean> {
  const path = copyPath("saved", node.number);
  return (await runOnVolumes(node, [`if [ -d ${path} ]; then echo saved; fi`])).trim() === "saved";
}

/** The node must be down. */
export async function emptyDisk(node: NodeContainer): Promise<void> {
  await runOnVolumes(node, [`find ${paths.data} -mindepth 1 -delete`]);
}

/** The node must be down. */
export async function restoreDisk(node: NodeContainer): Promise<void> {
  const saved = copyPath("saved", node.number);
  await runOnVolumes(node, [
    `find ${paths.data} -mindepth 1 -delete`,
    `cp -a ${saved}/. ${paths.data}`,
  ]);
}
