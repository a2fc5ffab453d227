/**
 * The primitive operations that inject faults into a running cluster. Callers decide which operations make up a fault,
 * when to inject it, and how the cluster should react. It is implemented for clusters of processes and of containers,
 * and used by both `fault` and `chaos`.
 *
 * Nodes are identified by their numbers: node1 is 1. An operation that has nothing to change does nothing. Each
 * operation logs what it did, and throws a ChangeError if this cluster does not support it.
 */

import { nodeName } from "../clusterAccess/addresses.ts";
import type { Contracts } from "../clusterAccess/record.ts";
import { ChangeError } from "../lib/failure.ts";
import type { Blocks } from "../local/chain/blocks.ts";
import type {
  EnvironmentFaultRequest,
  ProviderBehaviour,
  ProviderCallers,
} from "../local/control/messages.ts";
import type { Observation } from "../local/observation.ts";

export type FaultInjector = {
  observe(): Promise<Observation>;
  /** Addresses of the contracts, by their names. @throws ChangeError if there are none yet */
  contracts(): Promise<Contracts>;
  readonly nodes: NodeFaults;
  readonly clones: CloneFaults;
  readonly disks: DiskFaults;
  readonly chain: ChainFaults;
  readonly agents: AgentFaults;
  /** Breaks the links, RPC endpoints and clocks of nodes. */
  applyFault(request: EnvironmentFaultRequest): Promise<void>;
  /** Changes one RPC provider of the production shape, for the nodes and the clients alike. */
  setProvider(number: number, behaviour: ProviderBehaviour, only?: ProviderCallers): Promise<void>;
  /** Undoes everything that `applyFault` and `setProvider` did. */
  clearFaults(): Promise<void>;
  /** Transfers leadership by making the leader itself call the contract. */
  handOver(leader: number, successor: number): Promise<void>;
};

export type NodeFaults = {
  /** Ends the node at once, as by SIGKILL. It stays down. */
  kill(number: number): Promise<void>;
  start(number: number): Promise<void>;
  /** Stops the node between any two instructions. */
  pause(number: number): Promise<void>;
  resume(number: number): Promise<void>;
};

/** How long to wait for a clone to learn its role. Without a chain and a quorum, for example, it never does. */
export const cloneReadyWithinMs = 10_000;

export type CloneFaults = {
  /** Copies the node's disk. The node must not write meanwhile. */
  prepare(number: number): Promise<void>;
  /** Starts a second process of the same member on that copy. Resolves once it knows its role. */
  start(number: number): Promise<void>;
  endAll(): Promise<void>;
};

export type DiskFaults = {
  /** Replaces an earlier copy. The node must not write meanwhile. */
  save(number: number): Promise<void>;
  requireSaved(number: number): Promise<void>;
  /** Restores the saved copy. The node must be down. The copy is kept, so it can be restored again. */
  restore(number: number): Promise<void>;
  /** The node must be down. */
  wipe(number: number): Promise<void>;
};

export function noSavedDiskError(number: number): ChangeError {
  return new ChangeError(
    `there is no old copy of ${nodeName(number)}'s disk; \`npx dstack-cluster fault save ${number}\` ` +
      "makes one, to roll back to later",
  );
}

export type ChainFaults = Blocks & {
  /** Makes the chain unreachable. It keeps its state. */
  stop(): Promise<void>;
  start(): Promise<void>;
  /** The block time at the start; `null`: a block per transaction. */
  readonly blockTimeSeconds: number | null;
};

export type AgentFaults = {
  /** Stops all guest agents. */
  stop(): Promise<void>;
  /** Hides the guest agent of one node, so that the node cannot find its socket. */
  hide(number: number): Promise<void>;
  /**
   * Restores all agents that are stopped or hidden.
   * @returns whether there were any
   */
  restore(): Promise<boolean>;
};

/** Pauses a running node during `work`, so that a copy of its disk is consistent. */
export async function whilePaused(
  { nodes }: Pick<FaultInjector, "nodes">,
  number: number,
  work: () => Promise<void>,
): Promise<void> {
  await nodes.pause(number);
  try {
    await work();
  } finally {
    await nodes.resume(number);
  }
}
