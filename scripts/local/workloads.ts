/** The containers that a local cluster's members run. They outlive a node, as they should when it is replaced. */
import { join } from "node:path";
import {
  listContainers,
  removeContainer,
} from "../../node/src/services/deployments/member/containers.ts";
import { findWorkloadHost } from "../../node/src/services/deployments/member/findWorkloadHost.ts";
import { removeGuards } from "../../node/src/services/deployments/member/guard.ts";
import { describeError } from "../lib/failure.ts";
import { nodeName, nodeUrl } from "../target/addresses.ts";
import type { Layout } from "../target/layout.ts";
import { readRecord } from "../target/record.ts";

/**
 * Ends the containers of this cluster's nodes. The nodes have to be stopped, or they would start them again.
 *
 * @param only the number of one node; by default all nodes
 * @returns the replicas that ran in them, as `NAME/ID`
 * @throws Error if the engine does not answer
 */
export async function endWorkloads(layout: Layout, only?: number): Promise<readonly string[]> {
  const record = readRecord(layout.record);
  const socket = record?.dockerSocket;
  if (record === null || socket === undefined) return [];
  // Includes nodes that have left.
  const all = Array.from({ length: record.lastNumber }, (_, at) => at + 1);
  const numbers = only === undefined ? all : [only];
  const ended = numbers.map(async (number) => {
    const folder = join(layout.nodeDir(nodeName(number)), "services", "deployments");
    const { workloadHost } = await findWorkloadHost(socket, {
      endpoint: nodeUrl(record, number),
      folder,
    });
    await removeGuards(workloadHost.engine, workloadHost.label);
    const containers = await listContainers(workloadHost);
    // They get no time to save anything, because they write to memory alone.
    await Promise.all(
      [...containers.values()].map(({ id }) => removeContainer(workloadHost, id, 0)),
    );
    return [...containers.keys()];
  });
  try {
    return (await Promise.all(ended)).flat();
  } catch (error) {
    throw new Error(`containers of its deployments may still run: ${describeError(error)}`, {
      cause: error,
    });
  }
}
