/**
 * The containers that a local cluster's members run. They outlive their node's process by design, so that they keep
 * running when the node is replaced.
 */
import { join } from "node:path";
import {
  listContainers,
  removeContainer,
} from "../../../node/src/optional/deployments/member/containers.ts";
import { findWorkloadHost } from "../../../node/src/optional/deployments/member/findWorkloadHost.ts";
import { removeGuards } from "../../../node/src/optional/deployments/member/guard.ts";
import { removeReplicaFiles } from "../../../node/src/optional/deployments/member/replica.ts";
import { listRelays } from "../../../node/src/optional/deployments/project/relayContainers.ts";
import { nodeName, nodeUrl } from "../../clusterAccess/addresses.ts";
import type { Layout } from "../../clusterAccess/layout.ts";
import { readRecord } from "../../clusterAccess/record.ts";
import { describeError } from "../../lib/failure.ts";

/**
 * Removes the containers of this cluster's nodes, with their networks and files. The nodes must be stopped first, or
 * they would restart the containers.
 *
 * @param onlyNumber the number of a single node; by default all nodes
 * @returns the replicas that ran in the containers, as `NAME/ID`
 * @throws Error if the engine does not respond
 */
export async function removeWorkloads(
  layout: Layout,
  onlyNumber?: number,
): Promise<readonly string[]> {
  const record = readRecord(layout.record);
  const socket = record?.dockerSocket;
  if (record === null || socket === undefined) return [];
  // Includes nodes that have left.
  const allNumbers = Array.from({ length: record.lastNumber }, (_, index) => index + 1);
  const numbers = onlyNumber === undefined ? allNumbers : [onlyNumber];
  const removals = numbers.map(async (number) => {
    const folder = join(layout.nodeDir(nodeName(number)), "services", "deployments");
    const { workloadHost } = await findWorkloadHost(socket, {
      endpoint: nodeUrl(record, number),
      folder,
    });
    await removeGuards(workloadHost.engine, workloadHost.label);
    const containers = await listContainers(workloadHost);
    const relays = await listRelays(workloadHost);
    const ids = [...[...containers.values()].map(({ id }) => id), ...relays.map(([, id]) => id)];
    // No grace period is needed, because the containers write only to memory.
    await Promise.all(ids.map((id) => removeContainer(workloadHost, id, 0)));
    // The node may have stopped between removing a network's last container and removing the network.
    await workloadHost.networks.removeUnused();
    // These include secrets in clear. The node writes them again when it restarts the replica.
    for (const replicaKey of containers.keys()) await removeReplicaFiles(folder, replicaKey);
    return [...containers.keys()];
  });
  try {
    return (await Promise.all(removals)).flat();
  } catch (error) {
    throw new Error(`containers of its deployments may still run: ${describeError(error)}`, {
      cause: error,
    });
  }
}
