/** Computes the state that the protocol guarantees a cluster will reach after a fault. */
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { nodeName } from "../../clusterAccess/addresses.ts";
import { isLive } from "../../local/members/status.ts";
import {
  findLeader,
  isImpaired,
  nodesInState,
  type Observation,
  type ObservedNode,
  servingNodes,
} from "../../local/observation.ts";
import type { NodeFault } from "./action.ts";
import type { ExpectedState } from "./reaction.ts";

/** The nodes that serve now continue to serve. */
export function expectUnchanged(before: Observation): ExpectedState {
  return expectOneSide(expectedToServe(before));
}

/** All running nodes serve. */
export function expectRunningNodes(before: Observation): ExpectedState {
  return expectOneSide(without(findImpaired(before), nodesInState("runs", before)));
}

export function expectAllNodes(before: Observation): ExpectedState {
  return expectOneSide(before.nodes.map(({ number }) => number));
}

/** The remaining nodes serve without the affected nodes, which are down. */
export function expectWithout(affected: readonly number[], before: Observation): ExpectedState {
  const expected = expectOthers(affected, before);
  const stillRunning = without(affected, nodesInState("runs", before));
  return { ...expected, note: describeMissingQuorum([stillRunning], before) };
}

/** The other nodes serve, whether or not the affected ones do. */
export function expectOthersRegardless(
  affected: readonly number[],
  before: Observation,
): ExpectedState {
  return { ...expectOthers(affected, before), unchecked: affected };
}

function expectOthers(affected: readonly number[], before: Observation): ExpectedState {
  return expectOneSide(without(affected, expectedToServe(before)));
}

/**
 * The nodes that serve, plus live members that merely lag behind, since those still vote. Other nodes that were
 * unhealthy before the fault are not expected to recover.
 */
function expectedToServe(before: Observation): readonly number[] {
  if (servingNodes(before).length === 0) return [];
  return before.nodes
    .filter((node) => node.trouble === null || (isLive(node.status) && !isImpaired(node)))
    .map(({ number }) => number);
}

/**
 * @param affected the smaller side of the partition. If `oneWay` is set, messages still pass in one direction, so
 * these nodes may or may not serve.
 */
export function expectAfterPartition(
  affected: readonly number[],
  before: Observation,
  oneWay: boolean,
): ExpectedState {
  const running = nodesInState("runs", before);
  const cutOff = running.filter((number) => affected.includes(number));
  const otherNodes = without(affected, running);
  const sides = oneWay ? [otherNodes] : [cutOff, otherNodes];
  const note = describeMissingQuorum([cutOff, otherNodes], before);
  // A leader that is cut off learns of its successor from the chain, unless an earlier fault prevents that.
  const leader = findLeader(before.nodes.filter(({ number }) => cutOff.includes(number)));
  const givesWay = note === null && before.head !== null && leader !== null && !isImpaired(leader);
  const endedTerm = givesWay ? (leader.status?.term ?? undefined) : undefined;
  return { sides, unchecked: [], leader: null, endedTerm, note };
}

/**
 * If individual links are cut, whether the nodes at their ends serve depends on which node is the leader. All other
 * nodes serve.
 *
 * @param ends the nodes at the ends of the newly cut links. Nodes at the ends of earlier cuts are recognized by their
 * fault labels.
 */
export function expectAfterCuts(ends: readonly number[], before: Observation): ExpectedState {
  const impaired = before.nodes.filter(isImpaired).map(({ number }) => number);
  return expectOthersRegardless([...new Set([...ends, ...impaired])], before);
}

/**
 * A partition that leaves earlier cuts in place. They may or may not keep the larger side from serving.
 *
 * @param affected the smaller side of the new partition
 */
export function expectAfterFurtherPartition(
  affected: readonly number[],
  before: Observation,
  oneWay: boolean,
): ExpectedState {
  const running = nodesInState("runs", before);
  const refusing = oneWay ? [] : running.filter((number) => affected.includes(number));
  const expected = { ...expectAfterCuts(affected, before), refusing };
  if (expected.sides.flat().length * 2 > before.nodes.length) return expected;
  const note = "the earlier faults stay, so no quorum may be left; `fault heal` ends them all";
  return { ...expected, sides: [], unchecked: running, note };
}

/**
 * @param sides groups of running nodes that reach each other
 * @returns `null` if one of them is a quorum
 */
function describeMissingQuorum(
  sides: readonly (readonly number[])[],
  { nodes }: Observation,
): string | null {
  const largestSideSize = Math.max(...sides.map((side) => side.length));
  if (largestSideSize * 2 > nodes.length) return null;
  const needed = `a quorum is ${quorumSize(nodes.length)} of ${nodes.length} members`;
  return `no service is expected: ${needed}, and the largest connected group has ${largestSideSize}; \`fault heal\` restores the others`;
}

type RecoveryAction = Extract<NodeFault, "resume" | "restart" | "wipe" | "rollback">;

/**
 * A restarted node counts towards a quorum only once a quorum that stayed up lets it rejoin. If no quorum stayed up,
 * the cluster needs a cold start, which requires every member that is not suspended (protocol, sections 10 and 15).
 * While the chain is down, a node starts only from the view on its disk, which that quorum has to confirm (section 14).
 */
export function expectAfterReturn(
  act: RecoveryAction,
  affected: readonly number[],
  before: Observation,
): ExpectedState {
  const { nodes, head } = before;
  const impaired = findImpaired(before, affected);
  const isAvailable = ({ number, process }: ObservedNode) =>
    (process === "runs" || affected.includes(number)) && !impaired.includes(number);
  const availableNodes = nodes.filter(isAvailable);
  const absent = nodes.filter((node) => !isAvailable(node));
  const stayedUp = ({ number, status }: ObservedNode) =>
    affected.includes(number) ? act === "resume" : isLive(status);
  const quorumStayedUp = isQuorum(availableNodes.filter(stayedUp), nodes);
  if (head === null && act !== "resume" && (act === "wipe" || !quorumStayedUp)) {
    const reason = quorumStayedUp ? "from an empty disk" : "unless a quorum has stayed up";
    const note = `the chain is down, and a node does not start without it ${reason}; \`fault chain start\` starts the chain`;
    return { ...expectOthers(affected, before), note };
  }
  const availableNumbers = availableNodes.map(({ number }) => number);
  if (absent.length === 0 || quorumStayedUp || !isQuorum(availableNodes, nodes)) {
    const served = servingNodes(before);
    // If the serving nodes were not a quorum, the returning nodes may complete one with the other running nodes.
    const otherNodes = served.length * 2 > nodes.length ? served : nodesInState("runs", before);
    const expected = expectOneSide(
      without(impaired, [...without(affected, otherNodes), ...affected]),
    );
    return { ...expected, note: describeMissingQuorum([availableNumbers], before) };
  }
  const suspended = availableNodes.flatMap(({ status }) => status?.suspended ?? []);
  const awaited = absent.filter(({ url }) => !suspended.some(({ endpoint }) => endpoint === url));
  if (awaited.length === 0) return expectOneSide(availableNumbers);
  const expected = expectNoService(
    availableNumbers,
    "no service is expected: no quorum has stayed up, and a cold start needs every " +
      `member that is not suspended: ${awaited.map(describeAbsence).join(", ")}`,
  );
  if (availableNodes.some(({ status }) => status !== null)) return expected;
  // No node was running that could have reported a suspension.
  const note = `the cold start waits, unless the absent members are suspended: ${absent.map(describeAbsence).join(", ")}`;
  return { sides: [], unchecked: availableNumbers, leader: null, note };
}

function describeAbsence({ number, process, marks }: ObservedNode): string {
  const impairments = marks.filter(({ hampers }) => hampers).map(({ text }) => text);
  const name = nodeName(number);
  return process === "runs" ? `${name} (${impairments.join(", ")})` : `${name} is ${process}`;
}

function isQuorum(subset: readonly ObservedNode[], all: readonly ObservedNode[]): boolean {
  return subset.length * 2 > all.length;
}

function expectOneSide(numbers: readonly number[]): ExpectedState {
  return { sides: [numbers], unchecked: [], leader: null, note: null };
}

/**
 * Returns the nodes that cannot be expected to serve because of a fault on them. Nodes that serve despite a fault are
 * excluded.
 *
 * @param starting nodes that are restarting, which are included even if they served before
 */
function findImpaired({ nodes }: Observation, starting: readonly number[] = []): readonly number[] {
  return nodes
    .filter(({ number, trouble }) => trouble !== null || starting.includes(number))
    .filter(isImpaired)
    .map(({ number }) => number);
}

/** Each node is on a side of its own, so none should serve. */
function expectNoService(numbers: readonly number[], note: string | null): ExpectedState {
  return { sides: toSingletons(numbers), unchecked: [], leader: null, note };
}

function toSingletons(numbers: readonly number[]): readonly (readonly number[])[] {
  return numbers.map((number) => [number]);
}

function without(affected: readonly number[], numbers: readonly number[]): readonly number[] {
  return numbers.filter((number) => !affected.includes(number));
}
