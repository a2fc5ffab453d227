/** Adds, updates and removes nodes in the cluster record, the file that describes a local cluster. */

import { nodeName } from "../../clusterAccess/addresses.ts";
import {
  getNodePorts,
  listNodePorts,
  nodeCountMax,
  nodeNumberMax,
  requireFreePorts,
} from "../../clusterAccess/ports.ts";
import { nodeNumbers, type RecordedNode } from "../../clusterAccess/record.ts";
import { ChangeError } from "../../lib/failure.ts";
import type { Context } from "../context.ts";

/**
 * Records a new node with the next node number, if its ports are free.
 *
 * @throws ChangeError if the maximum number of nodes is reached
 * @throws StartError naming the ports that are in use
 */
export async function addRecordedNode({ record, update }: Context): Promise<number> {
  const { nodes, lastNumber, basePort } = record();
  if (nodes.length >= nodeCountMax) {
    throw new ChangeError(`there are ${nodes.length} nodes, which is the maximum for one machine`);
  }
  if (lastNumber >= nodeNumberMax) {
    throw new ChangeError(
      `all numbers up to ${nodeNumberMax} have been used, and numbers are never reused; ` +
        "a new cluster starts again at 1",
    );
  }
  const number = lastNumber + 1;
  const ports = listNodePorts(getNodePorts(basePort, number));
  await requireFreePorts(ports, "stop the process that listens there");
  const node: RecordedNode = { number, wallet: null, leaving: false };
  await update({ nodes: [...record().nodes, node], lastNumber: number });
  return number;
}

/** @throws ChangeError naming the nodes that exist */
export function requireNode({ record }: Context, number: number): RecordedNode {
  const { nodes, lastNumber } = record();
  const node = nodes.find((each) => each.number === number);
  if (node !== undefined) return node;
  const list = nodeNumbers(record()).map(nodeName).join(", ");
  const reason = number <= lastNumber ? "has left, or never joined" : "is unknown";
  throw new ChangeError(`${nodeName(number)} ${reason}; expected one of ${list}`);
}

export function updateRecordedNode(
  { record, update }: Context,
  number: number,
  change: Partial<Pick<RecordedNode, "wallet" | "leaving">>,
): Promise<void> {
  const nodes = record().nodes.map((node) =>
    node.number === number ? { ...node, ...change } : node,
  );
  return update({ nodes });
}

/** Removes the node from the record. Its number is never reused. */
export function removeRecordedNode({ record, update }: Context, number: number): Promise<void> {
  return update({ nodes: record().nodes.filter((node) => node.number !== number) });
}
