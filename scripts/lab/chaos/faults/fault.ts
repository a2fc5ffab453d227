/** Defines a fault: how it is injected into the cluster under test, and how it is healed. */
import type { Random } from "../../../lib/random.ts";
import type { EnvironmentFaultRequest } from "../../../local/control/messages.ts";
import { firstNumbers } from "../../../target/ports.ts";
import type { Capability, ClusterUnderTest } from "../../clusterUnderTest.ts";
import type { LongReadClient } from "../clients/longReadClient.ts";

/** Relative to the leader at the time of the injection; `follower 1` is the node after the leader. */
export type TargetKind = "leader" | "follower" | "all";

/** Nodes are named by their numbers: node1 is 1. */
export type FaultContext = {
  readonly subject: ClusterUnderTest;
  /** This fault's own random numbers: the same seed gives the same draws. */
  readonly random: Random;
  /** The node that gets the fault; with "all" the leader. */
  readonly target: number;
  readonly leader: number;
  /** Duration of the fault, counted from its injection. */
  readonly holdMs: number;
  /** Begins a write at that node and does not wait for its end. */
  readonly write: (node: number) => void;
  readonly longReads: LongReadClient;
  /** Resolves once the nodes say that `node` leads, or after a few seconds. */
  readonly waitForLeader: (node: number) => Promise<void>;
  /** The present leader; the last one if nobody leads. */
  readonly currentLeader: () => number;
};

export type InjectedFault = {
  /** Nodes at which clients cannot expect to be served meanwhile. */
  readonly affected: readonly number[];
  /** Details that were drawn or found when the fault began, for people. */
  readonly detail?: string;
  heal(): Promise<void>;
};

export type Fault = {
  readonly name: string;
  /** One line for a person. */
  readonly about: string;
  readonly needs: readonly Capability[];
  readonly nodesMin: number;
  readonly targets: readonly TargetKind[];
  readonly holdMs: readonly [min: number, max: number];
  /** It exceeds the fault model: acknowledged writes may be lost, or the cluster may stay unavailable. */
  readonly beyond?: true;
  /** Whether clients of other nodes must not notice, as the protocol promises for this target. */
  readonly writesGoOn: (target: TargetKind) => boolean;
  inject(stage: FaultContext): Promise<InjectedFault>;
};

export const never = () => false;
export const always = () => true;
/** Writes stop without the leader, and go on without a follower. */
export const atFollowers = (target: TargetKind) => target === "follower";

export function otherNodes(subject: ClusterUnderTest, excluded: number): readonly number[] {
  return nodeNumbers(subject).filter((number) => number !== excluded);
}

export function nodeNumbers({ nodes }: ClusterUnderTest): readonly number[] {
  return firstNumbers(nodes.length);
}

/** Injects a network, RPC or clock fault, which lasts until it is cleared. */
export async function injectFault(
  { cluster }: ClusterUnderTest,
  request: EnvironmentFaultRequest,
  affected: readonly number[],
): Promise<InjectedFault> {
  await cluster.applyFault(request);
  return { affected, heal: cluster.clearFaults };
}
