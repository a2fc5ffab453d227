/** The faults that a user can request with the `fault` command. */
import type {
  ProviderBehaviour,
  ProviderCallers,
  RpcBehaviour,
} from "../../local/control/messages.ts";

/** A node by its number, or by its role at that moment. */
export type Target = number | "leader" | "follower" | "all";

export type NodeFault =
  "kill" | "pause" | "resume" | "restart" | "wipe" | "save" | "rollback" | "clone";

export type Partition = {
  readonly kind: "partition";
  /** The nodes that the targets are cut off from. The default is all other nodes. */
  readonly from?: readonly Target[] | undefined;
  readonly oneWay: boolean;
  /** Whether earlier partitions remain in place. */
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
  /** A network, RPC or clock fault. The tags of this type appear in the output of `fault --json`. */
  | { readonly kind: "lever"; readonly act: EnvironmentFault; readonly targets: readonly Target[] }
  | {
      readonly kind: "provider";
      readonly number: number;
      readonly behaviour: ProviderBehaviour;
      readonly only?: ProviderCallers;
    }
  | { readonly kind: "handover"; readonly to: Target }
  | { readonly kind: "chain"; readonly act: "stop" | "start" }
  /** `seconds: null` mines a block immediately for each transaction. */
  | { readonly kind: "block-time"; readonly seconds: number | null }
  /** Reverts the last blocks of the chain. */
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
  /** The timeout, in seconds. */
  readonly timeout: number;
};
