/** Checks whether a cluster has reached the expected state after a fault. */
import { nodeName } from "../../clusterAccess/addresses.ts";
import {
  findLeader,
  isImpaired,
  type Observation,
  type ObservedNode,
} from "../../local/observation.ts";

/** The state that a cluster should reach. */
export type ExpectedState = {
  /** Groups of running nodes that reach each other. Other nodes are expected to be down. */
  readonly sides: readonly (readonly number[])[];
  /** Nodes whose state is not checked. They may be connected to any side, and may be its leader. */
  readonly unchecked: readonly number[];
  /** Nodes that are on no side, but certainly have no quorum. */
  readonly refusing?: readonly number[];
  /** The node that should lead; `null`: any. */
  readonly leader: number | null;
  /** A term in which nobody may lead any more. Then at most one node may report itself as the leader. */
  readonly endedTerm?: number | undefined;
  /** A human-readable reason why no service is expected, or `null` in the normal case. */
  readonly note: string | null;
};

/**
 * On a side with a quorum, all nodes must follow one leader and serve. On any other side, they must refuse to serve.
 *
 * @returns a description of the unmet expectations, or `null` if all are met
 */
export function findUnmetExpectation(
  observation: Observation,
  expected: Omit<ExpectedState, "note">,
): string | null {
  const { sides, unchecked, refusing = [], leader, endedTerm } = expected;
  // A node that was unhealthy before the fault may have recovered since, and may complete a quorum.
  const recovered = observation.nodes
    .filter((node) => node.trouble === null && !isImpaired(node))
    .map(({ number }) => number)
    .filter((number) => !sides.flat().includes(number));
  const unmet = sides.flatMap((side) => {
    const isQuorum = (side.length + unchecked.length) * 2 > observation.nodes.length;
    return checkSide(
      side,
      isQuorum || sides.length > 1 ? unchecked : [...unchecked, ...recovered],
      observation,
    );
  });
  unmet.push(...refusing.flatMap((number) => checkSide([number], [], observation)));
  if (unmet.length > 0) return unmet.join("; ");
  const current = findLeader(observation.nodes);
  if (leader !== null && current?.number !== leader)
    return `${nodeName(leader)} is not the leader yet`;
  // The old leader may learn of its successor last of all.
  const deposed = observation.nodes.find(
    (node) =>
      node.status?.role === "leader" && (node !== current || node.status.term === endedTerm),
  );
  if (endedTerm !== undefined && deposed !== undefined)
    return `${nodeName(deposed.number)} still leads`;
  return findUnrecordedLeader(observation);
}

/** Whether the earlier leader is down, and another node serves as the leader. */
export function hasFailedOver(before: Observation, { nodes }: Observation): boolean {
  const former = nodes.find(({ number }) => number === findLeader(before.nodes)?.number);
  return former?.process === "down" && findLeader(nodes)?.trouble === null;
}

/**
 * A leader may serve before the contract names it. While the chain runs, the contract must catch up, although a node
 * with a fault on it may not see that.
 */
function findUnrecordedLeader({ nodes, head }: Observation): string | null {
  if (head === null) return null;
  const waiting = nodes.find(
    (node) => node.trouble === null && !isImpaired(node) && node.status?.leader?.recorded === false,
  );
  if (waiting === undefined) return null;
  return `${nodeName(waiting.number)} does not see its leader on the contract yet, for which most RPC providers must work`;
}

/**
 * After blocks are reverted, nodes keep serving until they next read the chain. Only then does their leader change.
 *
 * @param mandate the newest mandate on the chain
 * @returns a description of the nodes whose leader has a different mandate, or `null` if there are none
 */
export function findOutdatedNodes({ nodes }: Observation, mandate: number): string | null {
  const outdated = nodes
    .filter(({ trouble, status }) => trouble === null && status?.leader?.mandate !== mandate)
    .map(({ number }) => `${nodeName(number)} does not follow the chain's mandate ${mandate} yet`);
  return outdated.length === 0 ? null : outdated.join("; ");
}

function checkSide(
  side: readonly number[],
  unchecked: readonly number[],
  { nodes }: Observation,
): readonly string[] {
  const members = nodes.filter(({ number }) => side.includes(number));
  const reachableNodes = nodes.filter(
    ({ number }) => side.includes(number) || unchecked.includes(number),
  );
  if (reachableNodes.length * 2 <= nodes.length) {
    return members.map(checkMinorityNode).filter((trouble) => trouble !== null);
  }
  const leader = findLeader(reachableNodes);
  return members
    .map((member) => checkMajorityNode(member, leader))
    .filter((trouble) => trouble !== null);
}

/** Checks a node on a side without a quorum. */
function checkMinorityNode({ number, status, trouble }: ObservedNode): string | null {
  if (trouble === null) return `${nodeName(number)} has not noticed yet that it has no quorum`;
  // The node is still starting, so its reason to refuse is not known yet.
  const isStarting = status === null || status.role === "unregistered";
  return isStarting ? `${nodeName(number)}: ${trouble}` : null;
}

function checkMajorityNode(member: ObservedNode, leader: ObservedNode | null): string | null {
  const { number, trouble, status } = member;
  if (trouble !== null) {
    // A node's own reason, such as a missing leader, may not hold for the others.
    const reason = status === null ? trouble : `it reports "${trouble}"`;
    return `${nodeName(number)} does not serve: ${reason}`;
  }
  if (leader === null) return `${nodeName(number)} has no reachable leader`;
  if (status?.leader?.endpoint === leader.url) return null;
  return `${nodeName(number)} does not follow ${nodeName(leader.number)} yet`;
}
