/** Observations of clusters, written by hand. */
import type { Observation, ObservedNode } from "../../../../scripts/local/observation.ts";

export const nodeUrl = (number: number) => `http://127.0.0.1:${8_080 + number}`;

export function observedNode(number: number, change: Partial<ObservedNode> = {}): ObservedNode {
  const status = { ...followerStatus(1, 1), node: { slot: number - 1 } };
  return {
    number,
    url: nodeUrl(number),
    process: "runs",
    status,
    trouble: null,
    marks: [],
    ...change,
  };
}

export function followerStatus(leader: number, term: number): NonNullable<ObservedNode["status"]> {
  const known = { endpoint: nodeUrl(leader), mandate: term, recorded: true };
  return {
    node: { slot: null },
    role: "follower",
    term,
    mandate: term,
    leader: known,
    commitIndex: 10 * term,
  };
}

export function leaderStatus(number: number, term: number): NonNullable<ObservedNode["status"]> {
  return { ...followerStatus(number, term), node: { slot: number - 1 }, role: "leader" };
}

/** A follower of node1, which the contract does not name yet. */
export const unrecordedLeaderStatus: ObservedNode["status"] = {
  ...followerStatus(1, 2),
  leader: { endpoint: nodeUrl(1), mandate: 2, recorded: false },
};

/** node1 leads two others in term 1. */
export const healthyObservation: Observation = {
  nodes: [observedNode(1, { status: leaderStatus(1, 1) }), observedNode(2), observedNode(3)],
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
