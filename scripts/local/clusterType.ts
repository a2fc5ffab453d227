import type { RecordedProcess } from "../lib/supervisor.ts";
import type { Layout } from "../target/layout.ts";
import type { ClusterRecord } from "../target/record.ts";
import type { FaultRequest, NodeFaultLabel } from "./control/messages.ts";
import type { ChangeOptions, LeaveOptions } from "./members/changes.ts";

export type Faults = {
  /**
   * @returns what was done, for people
   * @throws ChangeError
   */
  execute(request: FaultRequest): Promise<string>;
  notes(): readonly NodeFaultLabel[];
};

/** Positions count from 0: node1 is at 0. No position is ever given to another node. */
export type Cluster = {
  readonly layout: Layout;
  /** By position: all nodes that this data directory has ever had, even those that have left. */
  readonly nodes: readonly ClusterNode[];
  readonly rpcUrl: string;
  readonly deployment: NonNullable<ClusterRecord["deployment"]>;
  /** Positions of the nodes that have not left. */
  positions(): readonly number[];
  /** SIGKILL and SIGTERM resolve once the process is gone, other signals at once. */
  kill(position: number, signal: NodeJS.Signals): Promise<void>;
  /** Starts a node that has ended, on the same data directory. Does not wait until it serves. */
  restart(position: number): Promise<void>;
  /**
   * @param positions the nodes to wait for; by default all that have not left
   * @throws StartError naming the nodes that do not serve within `timeoutMs`, and why
   */
  waitUntilServing(timeoutMs: number, positions?: readonly number[]): Promise<void>;
  /**
   * Adds a node; resolves with its position once it serves as a member.
   *
   * @throws ChangeError
   */
  join(options?: ChangeOptions): Promise<number>;
  /**
   * Resolves once the others go on without the node and its process has ended.
   *
   * @throws ChangeError
   */
  leave(position: number, options?: LeaveOptions): Promise<void>;
  /** SIGKILL resolves once the guest agents of the first start are gone, other signals at once. */
  signalAgents(signal: NodeJS.Signals): Promise<void>;
  /** Starts the same instances again after SIGKILL. Resolves once they listen. */
  startAgents(): Promise<void>;
  /** Ends the chain's process. Its state is kept. */
  stopChain(): Promise<void>;
  /** Starts the chain again from that state. Resolves once it answers. */
  startChain(): Promise<void>;
  processes(): readonly RecordedProcess[];
  readonly faults: Faults;
  /** Ends everything within 5 s. May be called again. */
  stop(): Promise<void>;
};

export type ClusterNode = {
  readonly name: string;
  readonly url: string;
  readonly logFile: string;
  readonly dataDir: string;
  /** `null` while the node does not run. */
  pid(): number | null;
};
