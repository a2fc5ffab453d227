/** Resolves the targets on the command line, such as `leader` or `node2`, to nodes of the observed cluster. */
import { InvalidArgumentError } from "commander";
import { nodeName } from "../../clusterAccess/addresses.ts";
import { nodeNumberMax } from "../../clusterAccess/ports.ts";
import { ChangeError } from "../../lib/failure.ts";
import { findLeader, type Observation } from "../../local/observation.ts";
import type { Target } from "./action.ts";

/** @throws InvalidArgumentError */
export function parseTarget(text: string): Target {
  if (text === "leader" || text === "follower" || text === "all") return text;
  const digits = /^(?:node)?([1-9]\d?)$/.exec(text)?.[1];
  if (digits !== undefined) return Number(digits);
  throw new InvalidArgumentError(
    `Expected leader, follower, all, or the number of a node from 1 to ${nodeNumberMax}.`,
  );
}

/**
 * @returns the node numbers, without duplicates, in the order of the targets
 * @throws ChangeError if a target matches no node
 */
export function resolveTargets(
  targets: readonly Target[],
  observation: Observation,
): readonly number[] {
  return [...new Set(targets.flatMap((target) => resolve(target, observation)))];
}

function resolve(target: Target, { nodes }: Observation): readonly number[] {
  const numbers = nodes.map(({ number }) => number);
  if (target === "all") return numbers;
  if (target === "leader") {
    const leader = findLeader(nodes);
    if (leader === null)
      throw new ChangeError("the cluster has no leader; name a node, such as node2");
    return [leader.number];
  }
  if (target === "follower") {
    const following = nodes.filter(({ status }) => status?.role === "follower");
    // A follower that has lost its leader is chosen only if there is no other.
    const follower = following.find(({ trouble }) => trouble === null) ?? following[0];
    if (follower === undefined) {
      throw new ChangeError("the cluster has no follower; name a node, such as node2");
    }
    return [follower.number];
  }
  if (numbers.includes(target)) return [target];
  const names = numbers.map(nodeName).join(", ");
  throw new ChangeError(`${nodeName(target)} is unknown; expected one of ${names}`);
}
