/**
 * A proxy in the path between the nodes.
 *
 * Nodes advertise the same endpoints with and without the proxy, because the endpoints are stored on the chain. So the
 * proxy listens on the advertised ports, and each node listens on another port behind it.
 */

import { nodeName } from "../../clusterAccess/addresses.ts";
import { getNodePorts, host } from "../../clusterAccess/ports.ts";
import type { ClusterRecord } from "../../clusterAccess/record.ts";
import type { Command } from "../../lib/child.ts";
import { cloneName } from "../control/faults.ts";
import type { FaultLabel } from "../control/messages.ts";
import { createLinkFaults, type LinkFaults } from "./linkFaults.ts";
import { startPeerProxy } from "./peerProxy.ts";
import { findSocketOwner } from "./socketOwner.ts";

export type Links = {
  /** Changes the node's start command so that the node runs behind the proxy. */
  adapt(number: number, command: Command): Command;
  change(mutate: (faults: LinkFaults) => void): void;
  /** Resets every connection between these nodes and all other nodes. */
  reset(numbers: readonly number[]): void;
  /**
   * Calls `listener` just before bytes from node `from` are delivered to node `to`. Returns a function that
   * unsubscribes.
   */
  onDelivery(from: number, to: number, listener: () => void): () => void;
  heal(): void;
  listLabels(number: number): readonly FaultLabel[];
  close(): Promise<void>;
};

/**
 * The offset of the port on which a node listens behind the proxy. It puts that port above the peer ports of all
 * possible nodes.
 */
const backendPortOffset = 100;
/** The offset of a clone's peer port. It puts that port above the ports behind the proxy. */
const clonePortOffset = 200;

/**
 * @param getRecord returns the cluster's record, which exists once the first node starts
 * @param onError called if the proxy cannot listen
 */
export async function openLinks(
  getRecord: () => ClusterRecord,
  onError: (number: number, error: unknown) => void,
): Promise<Links> {
  const proxied = new Set<number>();
  const faults = createLinkFaults();
  let connectionCount = 0;
  const proxy = await startPeerProxy({
    host,
    count: 0,
    getBackendPort,
    findSourceNode: (ports) => findSourceNode(ports, getRecord()),
  });

  /** Every second connection to a node with a clone reaches the clone. */
  function getBackendPort(number: number): number {
    const { basePort, processes } = getRecord();
    const { peer } = getNodePorts(basePort, number);
    const hasClone = processes.some(({ name }) => name === cloneName(number));
    connectionCount += 1;
    return hasClone && connectionCount % 2 === 0
      ? clonePeerPort(basePort, number)
      : peer + backendPortOffset;
  }

  function change(mutate: (faults: LinkFaults) => void): void {
    mutate(faults);
    for (const from of proxied) {
      for (const to of proxied) {
        proxy.link(from, to).set(faults.getLinkState(from, to));
      }
    }
  }

  return {
    adapt(number, command) {
      const port = getNodePorts(getRecord().basePort, number).peer;
      if (!proxied.has(number)) {
        proxied.add(number);
        // Open the proxy's port only now, after the launcher has checked that it is free.
        proxy.open(number, port).catch((error: unknown) => onError(number, error));
        change(() => undefined);
      }
      return { ...command, env: { ...command.env, PEER_PORT: String(port + backendPortOffset) } };
    },
    change,
    reset(numbers) {
      for (const a of numbers) for (const b of proxied) proxy.reset(a, b);
    },
    onDelivery: (from, to, listener) => proxy.link(from, to).onDelivery(listener),
    heal: () => change((linkFaults) => linkFaults.heal()),
    listLabels: faults.listLabels,
    close: () => proxy.close(),
  };
}

export function clonePeerPort(basePort: number, number: number): number {
  return getNodePorts(basePort, number).peer + clonePortOffset;
}

/**
 * Finds the node that opened a connection. It uses the record, because the supervisor is not available until the
 * cluster has started.
 */
function findSourceNode(
  ports: { readonly local: number; readonly remote: number },
  { nodes, processes }: ClusterRecord,
): number | null {
  const numbersByPid = new Map<number, number>();
  for (const { number } of nodes) {
    const names = [nodeName(number), cloneName(number)];
    const nodeProcesses = processes.filter(({ name }) => names.includes(name));
    for (const { pid } of nodeProcesses) numbersByPid.set(pid, number);
  }
  const pid = findSocketOwner(ports, numbersByPid.keys());
  return pid === null ? null : (numbersByPid.get(pid) ?? null);
}
