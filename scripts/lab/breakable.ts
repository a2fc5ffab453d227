/**
 * A running cluster, and each single thing that can be broken in it. It does not know what a fault
 * consists of, when it strikes, or how the cluster should react. Clusters of processes and of
 * containers are both breakable, by hand and by a schedule.
 *
 * Nodes are named by their numbers: node1 is 1. A step that has nothing to change does nothing.
 * Each step reports what was done, and throws a ChangeError if it cannot be done here.
 */

import type { Contracts } from "../contracts/contracts.ts";
import { ChangeError } from "../lib/failure.ts";
import type { Blocks } from "../local/chain/blocks.ts";
import type { LeverRequest } from "../local/control/words.ts";
import { nodeName } from "../target/addresses.ts";
import type { Observation } from "./observation.ts";

export type Breakable = {
  look(): Promise<Observation>;
  /** Addresses of the contracts, by their names. @throws ChangeError if there are none yet */
  contracts(): Promise<Contracts>;
  readonly nodes: NodeFaults;
  readonly clones: CloneFaults;
  readonly disks: DiskFaults;
  readonly chain: ChainFaults;
  readonly agents: AgentFaults;
  /** Breaks the links, RPC endpoints and clocks of nodes. */
  pull(request: LeverRequest): Promise<void>;
  /** Undoes everything that `pull` did. */
  releaseLevers(): Promise<void>;
  /** The leader itself calls the contract. */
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

/** A clone that does not know its place by then, as without a chain, is left to itself. */
export const cloneReadyWithinMs = 10_000;

export type CloneFaults = {
  /** Copies the node's disk. The node must not write meanwhile. */
  prepare(number: number): Promise<void>;
  /** Starts a second process of the same member on that copy. Resolves once it knows its place. */
  start(number: number): Promise<void>;
  endAll(): Promise<void>;
};

export type DiskFaults = {
  /** Replaces an earlier copy. The node must not write meanwhile. */
  save(number: number): Promise<void>;
  requireSaved(number: number): Promise<void>;
  /** The node must be down. The copy stays, for another time. */
  restore(number: number): Promise<void>;
  /** The node must be down. */
  wipe(number: number): Promise<void>;
};

export function noSavedDisk(number: number): ChangeError {
  return new ChangeError(
    `there is no old copy of ${nodeName(number)}'s disk; \`npx dstack-cluster fault save ${number}\` ` +
      "makes one, to roll back to later",
  );
}

export type ChainFaults = Blocks & {
  /** The chain answers nobody, but keeps its state. */
  stop(): Promise<void>;
  start(): Promise<void>;
  /** The block time at the start; `null`: a block per transaction. */
  readonly blockTimeSeconds: number | null;
};

export type AgentFaults = {
  /** Stops all guest agents. */
  stop(): Promise<void>;
  /** Hides the guest agent of one node: it is not found where it should be. */
  hide(number: number): Promise<void>;
  /** Brings back all that are stopped or hidden. @returns whether there were any */
  bringBack(): Promise<boolean>;
};

/** Pauses a running node meanwhile, so that a copy of its disk shows one moment. */
export async function whileStill(
  { nodes }: Pick<Breakable, "nodes">,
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
