/** Defines a fault: how it strikes a subject, and how it is healed. */
import type { Random } from "../../../lib/random.ts";
import type { LeverRequest } from "../../../local/control/words.ts";
import { firstNumbers } from "../../../target/ports.ts";
import type { Ability, Subject } from "../../subject.ts";
import type { LongReadClient } from "../clients/longReadClient.ts";

/** Relative to the leader at the strike; `follower 1` is the node after the leader. */
export type TargetKind = "leader" | "follower" | "all";

/** Nodes are named by their numbers: node1 is 1. */
export type Stage = {
  readonly subject: Subject;
  /** This fault's own random numbers: the same seed gives the same draws. */
  readonly random: Random;
  /** The node that is struck; with "all" the leader. */
  readonly target: number;
  readonly leader: number;
  /** Duration of the fault, from the strike on. */
  readonly holdMs: number;
  /** Begins a write at that node and does not wait for its end. */
  readonly write: (node: number) => void;
  readonly longReads: LongReadClient;
  /** Resolves once the nodes say that `node` leads, or after a few seconds. */
  readonly untilLeads: (node: number) => Promise<void>;
  /** The present leader; the last one if nobody leads. */
  readonly leaderNow: () => number;
};

export type Struck = {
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
  readonly needs: readonly Ability[];
  readonly nodesMin: number;
  readonly targets: readonly TargetKind[];
  readonly holdMs: readonly [min: number, max: number];
  /** It exceeds the fault model: acknowledged writes may be lost, or the cluster stay away. */
  readonly beyond?: true;
  /** Whether clients of other nodes must not notice, as the protocol promises for this target. */
  readonly writesGoOn: (target: TargetKind) => boolean;
  strike(stage: Stage): Promise<Struck>;
};

export const never = () => false;
export const always = () => true;
/** Writes stop without the leader, and go on without a follower. */
export const atFollowers = (target: TargetKind) => target === "follower";

export function others(subject: Subject, than: number): readonly number[] {
  return numbersOf(subject).filter((number) => number !== than);
}

export function numbersOf({ nodes }: Subject): readonly number[] {
  return firstNumbers(nodes.length);
}

/** A fault that a lever causes until it is let go. */
export async function pull(
  { cluster }: Subject,
  request: LeverRequest,
  affected: readonly number[],
): Promise<Struck> {
  await cluster.pull(request);
  return { affected, heal: cluster.releaseLevers };
}
