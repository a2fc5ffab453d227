/** Whether a cluster has adapted to a fault. */
import { nodeName } from "../../target/addresses.ts";
import { findLeader, isImpaired, type Observation, type ObservedNode } from "../observation.ts";

/** The state that a cluster should reach. */
export type ExpectedState = {
  /** Groups of running nodes that reach each other. Other nodes are expected to be down. */
  readonly sides: readonly (readonly number[])[];
  /** Nodes of which nothing is expected. They may reach, and lead, any side. */
  readonly doubtful: readonly number[];
  /** The node that should lead; `null`: any. */
  readonly leader: number | null;
  /** Why so little is expected, for people; `null`: nothing is unusual. */
  readonly note: string | null;
};

/**
 * On a side with a quorum, all nodes follow one leader and serve. On any other side, they refuse to
 * serve.
 *
 * @returns what is still missing, for people; `null`: nothing
 */
export function findUnmetExpectation(
  observation: Observation,
  expected: Omit<ExpectedState, "note">,
): string | null {
  const { sides, doubtful, leader } = expected;
  // A node that was counted out before the fault may have recovered since, and may complete a quorum.
  const recovered = observation.nodes
    .filter((node) => node.trouble === null && !isImpaired(node))
    .map(({ number }) => number)
    .filter((number) => !sides.flat().includes(number));
  const missing = sides.flatMap((side) => {
    const isQuorum = (side.length + doubtful.length) * 2 > observation.nodes.length;
    return checkSide(
      side,
      isQuorum || sides.length > 1 ? doubtful : [...doubtful, ...recovered],
      observation,
    );
  });
  if (missing.length > 0) return missing.join("; ");
  if (leader === null || findLeader(observation.nodes)?.number === leader) return null;
  return `${nodeName(leader)} does not lead yet`;
}

/**
 * After blocks were reverted, nodes go on serving until they next read the chain. Only then does their leader change.
 *
 * @param mandate the newest one on the chain now
 * @returns the nodes whose leader has another one, for people; `null`: none
 */
export function findOutdatedNodes({ nodes }: Observation, mandate: number): string | null {
  const outdated = nodes
    .filter(({ trouble, status }) => trouble === null && status?.leader?.mandate !== mandate)
    .map(({ number }) => `${nodeName(number)} does not follow the chain's mandate ${mandate} yet`);
  return outdated.length === 0 ? null : outdated.join("; ");
}

function checkSide(
  side: readonly number[],
  doubtful: readonly number[],
  { nodes }: Observation,
): readonly string[] {
  const members = nodes.filter(({ number }) => side.includes(number));
  const reached = nodes.filter(({ number }) => side.includes(number) || doubtful.includes(number));
  if (reached.length * 2 <= nodes.length) {
    return members.map(checkMinorityNode).filter((trouble) => trouble !== null);
  }
  const leader = findLeader(reached);
  return members
    .map((member) => checkMajorityNode(member, leader))
    .filter((trouble) => trouble !== null);
}

/** For a node on a side without a quorum. */
function checkMinorityNode({ number, status, trouble }: ObservedNode): string | null {
  if (trouble === null) return `${nodeName(number)} has not noticed yet that it has no quorum`;
  // The node is still starting, so its reason to refuse is not known yet.
  const starts = status === null || status.role === "unregistered";
  return starts ? `${nodeName(number)}: ${trouble}` : null;
}

function checkMajorityNode(member: ObservedNode, leader: ObservedNode | null): string | null {
  const { number, trouble, status } = member;
  if (trouble !== null) return `${nodeName(number)} does not serve: ${trouble}`;
  if (leader === null) return `${nodeName(number)} has no leader that is in reach`;
  if (status?.leader?.endpoint === leader.url) return null;
  return `${nodeName(number)} does not follow ${nodeName(leader.number)} yet`;
}
