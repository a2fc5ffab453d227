import type { SourceOptions } from "../backup/openSource.ts";
import type { RestoreResult } from "../backup/restore.ts";
import type { Layout } from "../clusterAccess/layout.ts";
import type { ClusterRecord, Contracts } from "../clusterAccess/record.ts";
import type { RecordedProcess } from "../lib/supervisor.ts";
import type { FaultRequest, NodeFaultLabel } from "./control/messages.ts";
import type { ChangeOptions, LeaveOptions } from "./members/changes.ts";

export type Faults = {
  /**
   * @returns a description of what was done
   * @throws ChangeError
   */
  execute(request: FaultRequest): Promise<string>;
  listLabels(): readonly NodeFaultLabel[];
};

/**
 * A running local cluster. Positions count from 0, so node1 is at position 0. A position is never reused for another
 * node.
 */
export type Cluster = AsyncDisposable & {
  readonly layout: Layout;
  /** By position: all nodes that this data directory has ever had, even those that have left. */
  readonly nodes: readonly ClusterNode[];
  /** The chain itself, with its unlocked accounts and without limits. */
  readonly rpcUrl: string;
  /** The endpoints through which clients read the chain: three providers in the production shape, or else `rpcUrl`. */
  readonly clientRpcUrls: readonly string[];
  readonly production: boolean;
  /** Root's first password. `null` unless it was generated for the production shape. */
  readonly rootPassword: string | null;
  readonly deployment: NonNullable<ClusterRecord["deployment"]>;
  readonly contracts: Contracts;
  /** Positions of the nodes that have not left. */
  positions(): readonly number[];
  /**
   * Sends a signal to a node. For SIGKILL and SIGTERM it resolves once the process has exited, for other signals
   * immediately.
   */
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
   * Removes a node. Resolves once the remaining members have continued without it, and its process has exited.
   *
   * @throws ChangeError
   */
  leave(position: number, options?: LeaveOptions): Promise<void>;
  /**
   * Sends a signal to the process of the initial nodes' guest agents. For SIGKILL it resolves once the process has
   * exited, for other signals immediately.
   */
  signalAgents(signal: NodeJS.Signals): Promise<void>;
  /** Restarts the guest agents after SIGKILL, with the same identities. Resolves once they listen. */
  startAgents(): Promise<void>;
  /** Ends the chain's process. Its state is kept. */
  stopChain(): Promise<void>;
  /** Restarts the chain from its saved state. Resolves once it responds. */
  startChain(): Promise<void>;
  /**
   * Runs a sidecar whose clients have private keys, until the cluster stops. The cluster needs TLS.
   *
   * @throws StartError
   */
  startSidecar(request: SidecarRequest): Promise<Sidecar>;
  processes(): readonly RecordedProcess[];
  readonly faults: Faults;
  readonly recovery: RecoverySteps;
  /** Stops all processes within 5 s. It is safe to call this again. */
  stop(): Promise<void>;
};

/** Call these in order. The chain, the RPC providers and the sidecars keep running. */
export type RecoverySteps = {
  /** Declares a new recovery. The old members still run afterwards. */
  declare(backup: SourceOptions): Promise<void>;
  /** Resolves once new members have formed a cluster that waits for the backup. */
  replaceMembers(options?: ReplaceOptions): Promise<void>;
  /** Resolves once they all serve. */
  restore(backup: SourceOptions): Promise<RestoreResult>;
};

export type ReplaceOptions = {
  /** Leaves the old processes, disks and ports alone. The new members then get the next positions. */
  readonly keepsOld?: boolean;
};

export type ClusterNode = {
  readonly name: string;
  readonly url: string;
  readonly logFile: string;
  readonly dataDir: string;
  /** `null` while the node does not run. */
  pid(): number | null;
};

export type SidecarRequest = {
  /** From 1. It decides the sidecar's name and port. */
  readonly number: number;
  /** Sidecars with the same name here have the same keys. */
  readonly app: string;
  /** The app's roles besides `private`. */
  readonly roles: readonly string[];
};

export type Sidecar = Omit<ClusterNode, "dataDir">;
