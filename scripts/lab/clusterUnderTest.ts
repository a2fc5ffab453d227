/** A cluster that was started for faults, and its own evidence of the run. */
import { describeError } from "../lib/failure.ts";
import type { DiskConditions } from "./diskFaults/conditions.ts";
import type { FaultInjector } from "./faultInjector.ts";

/**
 * Capabilities that some clusters lack. `shaping` covers all faults of links between nodes, except a two-way partition.
 */
export type Capability = "shaping" | "mount" | "rpc";

/** Why clusters of containers lack an ability, as far as that is known before one is started. */
export const unsupportedInContainers: ReadonlyMap<Capability, string> = new Map([
  [
    "shaping",
    "Docker networks can only disconnect containers; they cannot delay or drop packets, or cut one direction",
  ],
]);

export type NodeUnderTest = {
  readonly name: string;
  /** The node's URL for clients. */
  readonly url: string;
};

export type ClusterUnderTestOptions = {
  /** All files of the run are below it. */
  readonly dataDir: string;
  readonly nodeCount: number;
  readonly basePort: number;
  readonly nodeEnvironment: Readonly<Record<string, string>>;
  readonly report: (line: string) => void;
};

export type ClusterUnderTest = {
  readonly cluster: FaultInjector;
  /** node1 is the first. */
  readonly nodes: readonly NodeUnderTest[];
  /** The capabilities that this cluster lacks, each with a readable reason. */
  readonly unsupported: ReadonlyMap<Capability, string>;
  /** Fills the file system of a node's disk, which needs `mount`. Returns a function that makes room again. */
  fillDisk(number: number): Promise<() => Promise<void>>;
  /** Makes a node's disk slow or full from within its process. */
  readonly impairDisk: DiskConditions["impair"];
  /** The folder on this machine that holds a node's disk. */
  diskFolder(number: number): string;
  /** Called before one node's bytes are handed to the other. Returns a function that ends this. */
  onDelivery(from: number, to: number, listener: () => void): () => void;
  /** null: the members run no containers. */
  readonly workloads: Workloads | null;
  evidence(): Promise<Evidence>;
  /** Ends everything. @param keepDisks whether the nodes' disks are needed to examine the run */
  stop(keepDisks: boolean): Promise<void>;
};

/** One deployment's containers, as the engine itself lists them. */
export type Workloads = {
  readonly name: string;
  /** Id of an image with Node.js in it. */
  readonly image: string;
  /** The running containers. */
  containers(): Promise<readonly string[]>;
  /** All existing containers, in any state. */
  left(): Promise<readonly string[]>;
};

/** The cluster's own evidence of the run, once it is over. */
export type Evidence = {
  /** Elections won, from the log of each boot that became leader. */
  readonly elections: readonly Election[];
  /** Nodes that ended by themselves. */
  readonly endings: readonly NodeExit[];
  /** Mandates that the contract's present chain shows as begun, in its order. */
  readonly mandates: readonly number[] | Unobserved;
};

/** Stands for something that could not be observed. */
export type Unobserved = {
  /** The reason, for people. */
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
