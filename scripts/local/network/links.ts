/**
 * A proxy in the path between the nodes.
 *
 * Nodes advertise the same endpoints with and without it, because those are on the chain. The proxy
 * listens there, and each node on another port behind it.
 */

import type { Command } from "../../lib/child.ts";
import { nodeName } from "../../target/addresses.ts";
import { host, nodePortsOf } from "../../target/ports.ts";
import type { ClusterRecord } from "../../target/record.ts";
import { cloneName } from "../control/faults.ts";
import type { Mark } from "../control/words.ts";
import { createLinkFaults, type LinkFaults } from "./linkFaults.ts";
import { ownerOf } from "./owner.ts";
import { startPeerProxy } from "./peerProxy.ts";

export type Links = {
  /** Puts the node behind the proxy, from its start on. */
  adapt(number: number, command: Command): Command;
  change(how: (faults: LinkFaults) => void): void;
  /** Ends every connection between these nodes and all others. */
  reset(numbers: readonly number[]): void;
  /** Called before one node's bytes are handed to the other. Returns a function that ends this. */
  onDelivery(from: number, to: number, listener: () => void): () => void;
  mend(): void;
  marksOn(number: number): readonly Mark[];
  close(): Promise<void>;
};

/** Above the peer ports of all possible numbers. */
const behindOffset = 100;
/** Above the ports behind the proxy. */
const cloneOffset = 200;

/**
 * @param recordNow returns the cluster's record, from the first node's start on
 * @param complain called if the proxy cannot listen
 */
export async function openLinks(
  recordNow: () => ClusterRecord,
  complain: (number: number, error: unknown) => void,
): Promise<Links> {
  const inPath = new Set<number>();
  const faults = createLinkFaults();
  let turn = 0;
  const proxy = await startPeerProxy({
    host,
    count: 0,
    listensAt,
    dialler: (ports) => diallerOf(ports, recordNow()),
  });

  /** Every second connection to a node with a clone reaches the clone. */
  function listensAt(number: number): number {
    const { basePort, processes } = recordNow();
    const { peer } = nodePortsOf(basePort, number);
    const hasClone = processes.some(({ name }) => name === cloneName(number));
    turn += 1;
    return hasClone && turn % 2 === 0 ? clonePeerPort(basePort, number) : peer + behindOffset;
  }

  function change(how: (faults: LinkFaults) => void): void {
    how(faults);
    for (const from of inPath) {
      for (const to of inPath) {
        proxy.link(from, to).set(faults.between(from, to));
      }
    }
  }

  return {
    adapt(number, command) {
      const port = nodePortsOf(recordNow().basePort, number).peer;
      if (!inPath.has(number)) {
        inPath.add(number);
        // Only now has the launcher checked that the port is free.
        proxy.open(number, port).catch((error: unknown) => complain(number, error));
        change(() => undefined);
      }
      return { ...command, env: { ...command.env, PEER_PORT: String(port + behindOffset) } };
    },
    change,
    reset(numbers) {
      for (const a of numbers) for (const b of inPath) proxy.reset(a, b);
    },
    onDelivery: (from, to, listener) => proxy.link(from, to).onDelivery(listener),
    mend: () => change((each) => each.mend()),
    marksOn: faults.marksOn,
    close: () => proxy.close(),
  };
}

export function clonePeerPort(basePort: number, number: number): number {
  return nodePortsOf(basePort, number).peer + cloneOffset;
}

/** Uses the record: nobody can ask the supervisor before the cluster has started. */
function diallerOf(
  ports: { readonly local: number; readonly remote: number },
  { nodes, processes }: ClusterRecord,
): number | null {
  const numbers = new Map<number, number>();
  for (const { number } of nodes) {
    const names = [nodeName(number), cloneName(number)];
    const own = processes.filter(({ name }) => names.includes(name));
    for (const { pid } of own) numbers.set(pid, number);
  }
  const pid = ownerOf(ports, numbers.keys());
  return pid === null ? null : (numbers.get(pid) ?? null);
}
