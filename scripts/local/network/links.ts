/**
 * A proxy in the path between the nodes.
 *
 * Nodes advertise the same endpoints with and without it, because those are on the chain. The proxy
 * listens there, and each node on another port behind it.
 */

import type { Command } from "../../lib/child.ts";
import { nodeName } from "../../target/addresses.ts";
import { getNodePorts, host } from "../../target/ports.ts";
import type { ClusterRecord } from "../../target/record.ts";
import { cloneName } from "../control/faults.ts";
import type { FaultLabel } from "../control/messages.ts";
import { createLinkFaults, type LinkFaults } from "./linkFaults.ts";
import { startPeerProxy } from "./peerProxy.ts";
import { findSocketOwner } from "./socketOwner.ts";

export type Links = {
  /** Puts the node behind the proxy, from its start on. */
  adapt(number: number, command: Command): Command;
  change(mutate: (faults: LinkFaults) => void): void;
  /** Ends every connection between these nodes and all others. */
  reset(numbers: readonly number[]): void;
  /** Called before one node's bytes are handed to the other. Returns a function that ends this. */
  onDelivery(from: number, to: number, listener: () => void): () => void;
  heal(): void;
  marksOn(number: number): readonly FaultLabel[];
  close(): Promise<void>;
};

/** Above the peer ports of all possible numbers. */
const behindOffset = 100;
/** Above the ports behind the proxy. */
const cloneOffset = 200;

/**
 * @param getRecord returns the cluster's record, from the first node's start on
 * @param onError called if the proxy cannot listen
 */
export async function openLinks(
  getRecord: () => ClusterRecord,
  onError: (number: number, error: unknown) => void,
): Promise<Links> {
  const proxied = new Set<number>();
  const faults = createLinkFaults();
  let turn = 0;
  const proxy = await startPeerProxy({
    host,
    count: 0,
    listensAt,
    dialler: (ports) => findDialler(ports, getRecord()),
  });

  /** Every second connection to a node with a clone reaches the clone. */
  function listensAt(number: number): number {
    const { basePort, processes } = getRecord();
    const { peer } = getNodePorts(basePort, number);
    const hasClone = processes.some(({ name }) => name === cloneName(number));
    turn += 1;
    return hasClone && turn % 2 === 0 ? clonePeerPort(basePort, number) : peer + behindOffset;
  }

  function change(mutate: (faults: LinkFaults) => void): void {
    mutate(faults);
    for (const from of proxied) {
      for (const to of proxied) {
        proxy.link(from, to).set(faults.between(from, to));
      }
    }
  }

  return {
    adapt(number, command) {
      const port = getNodePorts(getRecord().basePort, number).peer;
      if (!proxied.has(number)) {
        proxied.add(number);
        // Only now has the launcher checked that the port is free.
        proxy.open(number, port).catch((error: unknown) => onError(number, error));
        change(() => undefined);
      }
      return { ...command, env: { ...command.env, PEER_PORT: String(port + behindOffset) } };
    },
    change,
    reset(numbers) {
      for (const a of numbers) for (const b of proxied) proxy.reset(a, b);
    },
    onDelivery: (from, to, listener) => proxy.link(from, to).onDelivery(listener),
    heal: () => change((each) => each.heal()),
    marksOn: faults.marksOn,
    close: () => proxy.close(),
  };
}

export function clonePeerPort(basePort: number, number: number): number {
  return getNodePorts(basePort, number).peer + cloneOffset;
}

/** Uses the record: nobody can ask the supervisor before the cluster has started. */
function findDialler(
  ports: { readonly local: number; readonly remote: number },
  { nodes, processes }: ClusterRecord,
): number | null {
  const numbers = new Map<number, number>();
  for (const { number } of nodes) {
    const names = [nodeName(number), cloneName(number)];
    const own = processes.filter(({ name }) => names.includes(name));
    for (const { pid } of own) numbers.set(pid, number);
  }
  const pid = findSocketOwner(ports, numbers.keys());
  return pid === null ? null : (numbers.get(pid) ?? null);
}
