/** Defines a fault: how it is injected into the cluster under test, and how it is healed. */

import { getInitialNodeNumbers } from "../../../clusterAccess/ports.ts";
import type { Random } from "../../../lib/random.ts";
import type { EnvironmentFaultRequest } from "../../../local/control/messages.ts";
import type { Capability, ClusterUnderTest } from "../../clusterUnderTest.ts";
import type { LongReadClient } from "../clients/longReadClient.ts";
import type { Operation } from "../history.ts";

/**
 * Which node a fault targets, relative to the leader at the time of injection. In reports, `follower 1` is the node
 * after the leader.
 */
export type TargetKind = "leader" | "follower" | "all";

/** Nodes are named by their numbers: node1 is 1. */
export type FaultContext = {
  readonly testCluster: ClusterUnderTest;
  /** This fault's own random number generator. The same seed gives the same numbers. */
  readonly random: Random;
  /** The node into which the fault is injected. For the target kind "all", this is the leader. */
  readonly target: number;
  readonly leader: number;
  /** Duration of the fault, counted from its injection. */
  readonly holdMs: number;
  /** Starts a write at that node, and retries it at the others. The run waits for its end, so the caller need not. */
  readonly write: (node: number) => Promise<Operation>;
  readonly longReads: LongReadClient;
  /** Resolves once the nodes report `node` as the leader, or after a few seconds. */
  readonly waitForLeader: (node: number) => Promise<void>;
  /** For a fault in several steps. @throws Error if the nodes do not all serve again in time */
  readonly waitUntilHealthy: () => Promise<void>;
  /** Call this before a step after which nodes no longer return their older entries. */
  readonly readLogs: () => Promise<void>;
  /** Use this in place of the chain's own `revert`, so that the checks know what was reverted. */
  readonly revertBlocks: ClusterUnderTest["cluster"]["chain"]["revert"];
  /** Returns the current leader, or the last known leader if there is none. */
  readonly currentLeader: () => number;
};

export type InjectedFault = {
  /** Nodes that are not expected to serve clients while the fault lasts. */
  readonly affected: readonly number[];
  /** Human-readable details that were chosen at random or observed when the fault began. */
  readonly detail?: string;
  /** The values that the fault has found lost or changed. It is complete once the fault is healed. */
  readonly losses?: readonly string[];
  /** Why the cluster did not serve during the fault, although it had to. This ends the run. */
  readonly stuck?: string;
  heal(): Promise<void>;
};

export type Fault = {
  readonly name: string;
  /** A one-line description of the fault. */
  readonly description: string;
  readonly needs: readonly Capability[];
  readonly nodesMin: number;
  readonly targets: readonly TargetKind[];
  readonly holdMs: readonly [min: number, max: number];
  /**
   * Set if the fault is outside the fault model: acknowledged writes may be lost, or the cluster may stay unavailable.
   */
  readonly isBeyondFaultModel?: true;
  /** Set if the fault matters most in the production shape, where every second fault is one of these. */
  readonly isFeatured?: true;
  /** Whether the protocol guarantees that writes continue at the unaffected nodes, for this kind of target. */
  readonly writesContinue: (target: TargetKind) => boolean;
  inject(context: FaultContext): Promise<InjectedFault>;
};

export const never = () => false;
export const always = () => true;
/** Writes stop if the fault hits the leader, and continue if it hits a follower. */
export const ifTargetIsFollower = (target: TargetKind) => target === "follower";

export function otherNodes(testCluster: ClusterUnderTest, excluded: number): readonly number[] {
  return nodeNumbers(testCluster).filter((number) => number !== excluded);
}

export function nodeNumbers({ nodes }: ClusterUnderTest): readonly number[] {
  return getInitialNodeNumbers(nodes.length);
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
