/** The faults that a person can ask for. */
import type { RpcBehaviour } from "../../local/control/messages.ts";

/** A node by its number, or by its role at that moment. */
export type Target = number | "leader" | "follower" | "all";

export type NodeFault =
  | "kill"
  | "pause"
  | "resume"
  | "restart"
  | "wipe"
  | "save"
  | "rollback"
  | "clone";

export type Partition = {
  readonly kind: "partition";
  /** The nodes that the others are cut off from; all others by default. */
  readonly from?: readonly Target[] | undefined;
  readonly oneWay: boolean;
  /** Whether earlier cuts stay. */
  readonly stay?: boolean | undefined;
};

/** Faults in a node's network, RPC endpoint or clock. They last until they are healed. */
export type EnvironmentFault =
  | Partition
  | { readonly kind: "slow"; readonly delayMs: number }
  | { readonly kind: "lossy"; readonly lossPercent: number }
  | { readonly kind: "rpc"; readonly behaviour: RpcBehaviour }
  | { readonly kind: "clock"; readonly offMs: number };

export type FaultAction =
  | { readonly kind: "nodes"; readonly act: NodeFault; readonly targets: readonly Target[] }
  | { readonly kind: "lever"; readonly act: EnvironmentFault; readonly targets: readonly Target[] }
  | { readonly kind: "handover"; readonly to: Target }
  | { readonly kind: "chain"; readonly act: "stop" | "start" }
  /** `null`: one block per transaction, at once. */
  | { readonly kind: "block-time"; readonly seconds: number | null }
  | { readonly kind: "take-back"; readonly how: "reorg" | "rollback"; readonly blocks: number }
  /** Without targets, stops the process that serves all nodes. */
  | { readonly kind: "stop-agents"; readonly targets: readonly Target[] }
  | { readonly kind: "start-agents" }
  | { readonly kind: "heal" };
export type FaultOptions = {
  readonly action: FaultAction;
  readonly dataDir: string;
  /** Whether the data directory is the default, and not one that the user chose. */
  readonly dataDirIsDefault: boolean;
  /** A compose project's name; `null`: none was given. */
  readonly project: string | null;
  readonly wait: boolean;
  /** Seconds. */
  readonly timeout: number;
};
