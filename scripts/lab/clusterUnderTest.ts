/** A cluster that was started for fault injection, and the evidence that it records about a run. */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { describeError } from "../lib/failure.ts";
import type { DiskConditions } from "./diskFaults/conditions.ts";
import type { FaultInjector } from "./faultInjector.ts";
import type { RootLogin } from "./rootLogin.ts";

/**
 * Capabilities that some clusters lack. `shaping` covers all faults of links between nodes, except a two-way partition.
 */
export type Capability = "shaping" | "mount" | "rpc" | "production";

export const unsupportedWithoutProduction: ReadonlyMap<Capability, string> = new Map([
  ["production", "only a cluster with --production has RPC providers and a root password"],
]);

/** Why a cluster of containers lacks a capability, as far as that is known before the cluster starts. */
export const unsupportedInContainers: ReadonlyMap<Capability, string> = new Map([
  [
    "shaping",
    "Docker networks can only disconnect containers; they cannot delay or drop packets, or cut one direction",
  ],
  ...unsupportedWithoutProduction,
]);

export type NodeUnderTest = {
  readonly name: string;
  /** The node's URL for clients. */
  readonly url: string;
  /** Set for a member that needs a login. Calls to it are then made as root. */
  readonly root?: RootLogin;
};

export type ClusterUnderTestOptions = {
  /** The folder that holds all files of the run. */
  readonly dataDir: string;
  readonly nodeCount: number;
  readonly basePort: number;
  readonly nodeEnvironment: Readonly<Record<string, string>>;
  readonly report: (line: string) => void;
};

export type ClusterUnderTest = {
  readonly cluster: FaultInjector;
  /** The nodes in order, starting with node1. */
  readonly nodes: readonly NodeUnderTest[];
  /** In the production shape, clients call these instead of the nodes. Otherwise there are none. */
  readonly sidecars: readonly NodeUnderTest[];
  /** In the production shape: the chain behind the providers. */
  readonly trueChain: {
    readonly rpc: Endpoint;
    readonly contract: string;
  } | null;
  /** The capabilities that this cluster lacks, each with a readable reason. */
  readonly unsupported: ReadonlyMap<Capability, string>;
  /**
   * Fills the file system of a node's disk. This needs the `mount` capability. Returns a function that frees the space
   * again.
   */
  fillDisk(number: number): Promise<() => Promise<void>>;
  /** Makes a node's disk slow or full from within its process. */
  readonly impairDisk: DiskConditions["impair"];
  /** The folder on this machine that holds a node's disk. */
  diskFolder(number: number): string;
  /**
   * Calls `listener` just before bytes from node `from` are delivered to node `to`. Returns a function that
   * unsubscribes.
   */
  onDelivery(from: number, to: number, listener: () => void): () => void;
  /** null: the members run no containers. */
  readonly workloads: Workloads | null;
  evidence(): Promise<Evidence>;
  /**
   * Stops the cluster.
   * @param keepDisks whether to keep the nodes' disks, so that the run can be examined
   */
  stop(keepDisks: boolean): Promise<void>;
};

/** Where an app's clients connect. */
export function listClientEndpoints({
  nodes,
  sidecars,
}: Pick<ClusterUnderTest, "nodes" | "sidecars">): readonly NodeUnderTest[] {
  return sidecars.length > 0 ? sidecars : nodes;
}

/** One deployment's containers, as the engine itself lists them. */
export type Workloads = {
  readonly name: string;
  /** Id of an image with Node.js in it. */
  readonly image: string;
  /** The running containers. */
  listRunningContainers(): Promise<readonly string[]>;
  /** All existing containers, in any state. */
  listAllContainers(): Promise<readonly string[]>;
};

/** The cluster's own evidence of the run, once it is over. */
export type Evidence = {
  /** Elections won, from the log of each boot that became leader. */
  readonly elections: readonly Election[];
  /** Nodes and sidecars that exited on their own. */
  readonly endings: readonly NodeExit[];
  /** The mandates that have begun according to the contract on the current chain, in on-chain order. */
  readonly mandates: readonly number[] | Unobserved;
};

/** A placeholder for a value that could not be observed. */
export type Unobserved = {
  /** The human-readable reason why it could not be observed. */
  readonly unseen: string;
};

export function unseen(error: unknown): Unobserved {
  return { unseen: describeError(error) };
}

export type Election = {
  readonly node: string;
  /** Identifies one start of the node's process. */
  readonly boot: string;
  readonly term: number;
};
export type NodeExit = { readonly node: string; readonly exitCode: number; readonly why: string };
