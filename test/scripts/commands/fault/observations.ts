/** Observations of clusters, written by hand. */
import type { Observation, ObservedNode } from "../../../../scripts/lab/observation.ts";

export const urlOf = (number: number) => `http://127.0.0.1:${8_080 + number}`;

export function nodeSight(number: number, change: Partial<ObservedNode> = {}): ObservedNode {
  const status = { ...following(1, 1), node: { slot: number - 1 } };
  return {
    number,
    url: urlOf(number),
    process: "runs",
    status,
    trouble: null,
    marks: [],
    ...change,
  };
}

export function following(leader: number, term: number): NonNullable<ObservedNode["status"]> {
  const known = { endpoint: urlOf(leader), mandate: term };
  return {
    node: { slot: null },
    role: "follower",
    term,
    mandate: term,
    leader: known,
    commitIndex: 10 * term,
  };
}

export function leading(number: number, term: number): NonNullable<ObservedNode["status"]> {
  return { ...following(number, term), node: { slot: number - 1 }, role: "leader" };
}

/** node1 leads two others in term 1. */
export const wellObservation: Observation = {
  nodes: [nodeSight(1, { status: leading(1, 1) }), nodeSight(2), nodeSight(3)],
  head: 7,
};

export function withNode(
  observation: Observation,
  number: number,
  change: Partial<ObservedNode>,
): Observation {
  const nodes = observation.nodes.map((node) =>
    node.number === number ? { ...node, ...change } : node,
  );
  return { ...observation, nodes };
}

export const down: Partial<ObservedNode> = { process: "down", status: null, trouble: "down" };
