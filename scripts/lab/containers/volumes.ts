/**
 * Works on volumes in short-lived containers, because nodes that are down have none to work in.
 *
 * Copies of disks lie in the volume of the guest agents' sockets. `docker compose down --volumes`
 * removes it with the cluster, and a copy must not outlive the chain that it belongs to.
 */

import { nodeName } from "../../target/addresses.ts";
import { type NodePart, paths } from "../../target/docker/parts.ts";
import { workOn } from "../../target/docker/runOnVolumes.ts";

export type Purpose = "saved" | "clones";

export function copyPath(purpose: Purpose, number: number): string {
  return `${paths.sockets}/faults/${purpose}/${nodeName(number)}`;
}

/** The node must not write meanwhile. The new copy replaces an old one once it is complete. */
export async function copyDisk(node: NodePart, purpose: Purpose): Promise<void> {
  const to = copyPath(purpose, node.number);
  const next = `${to}.next`;
  await workOn(node, [
    `rm -rf ${next}`,
    `mkdir -p ${next}`,
    `cp -a ${paths.data}/. ${next}`,
    // The lock belongs to the running process, and is not part of the data.
    `find ${next} -name lock -delete -o -name lock.holder -delete`,
    `rm -rf ${to}`,
    `mv ${next} ${to}`,
  ]);
}

export async function isSaved(node: NodePart): Promise<boolean> {
  const path = copyPath("saved", node.number);
  return (await workOn(node, [`if [ -d ${path} ]; then echo saved; fi`])).trim() === "saved";
}

/** The node must be down. */
export async function emptyDisk(node: NodePart): Promise<void> {
  await workOn(node, [`find ${paths.data} -mindepth 1 -delete`]);
}

/** The node must be down. */
export async function restoreDisk(node: NodePart): Promise<void> {
  const saved = copyPath("saved", node.number);
  await workOn(node, [`find ${paths.data} -mindepth 1 -delete`, `cp -a ${saved}/. ${paths.data}`]);
}
