/** The state that a cluster should reach after a fault, as far as the protocol says. */
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { isLive } from "../../local/members/status.ts";
import { nodeName } from "../../target/addresses.ts";
import {
  findLeader,
  isImpaired,
  nodesInState,
  type Observation,
  type ObservedNode,
  servingNodes,
} from "../observation.ts";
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

/** The other nodes serve without these, which are gone. */
export function expectWithout(affected: readonly number[], before: Observation): ExpectedState {
  const expected = expectOthers(affected, before);
  const left = without(affected, nodesInState("runs", before));
  return { ...expected, note: expected.note ?? describeMissingQuorum([left], before) };
}

/** The other nodes serve, whether or not the affected ones do. */
export function expectOthersRegardless(
  affected: readonly number[],
  before: Observation,
): ExpectedState {
  return { ...expectOthers(affected, before), doubtful: affected };
}

function expectOthers(affected: readonly number[], before: Observation): ExpectedState {
  const others = without(affected, expectedToServe(before));
  return awaitsElection(others, before)
    ? expectNoService(others, noElection)
    : expectOneSide(others);
}

/**
 * The nodes that serve, and live members that only lag behind them: such a member still votes. Other nodes that were
 * in trouble before need not recover after another fault.
 */
function expectedToServe(before: Observation): readonly number[] {
  if (servingNodes(before).length === 0) return [];
  return before.nodes
    .filter((node) => node.trouble === null || (isLive(node.status) && !isImpaired(node)))
    .map(({ number }) => number);
}

/** @param affected reach only each other; if `oneWay`, they hear the others but are not heard */
export function expectAfterPartition(
  affected: readonly number[],
  before: Observation,
  oneWay: boolean,
): ExpectedState {
  const running = nodesInState("runs", before);
  const cutOff = running.filter((number) => affected.includes(number));
  const others = without(affected, running);
  const sides = oneWay ? [others] : [cutOff, others];
  const leaderless = sides.filter((side) => awaitsElection(side, before));
  return {
    ...expectNoService(
      [],
      leaderless.length > 0 ? noElection : describeMissingQuorum([cutOff, others], before),
    ),
    sides: sides.flatMap((side) => (leaderless.includes(side) ? toSingletons(side) : [side])),
  };
}

/**
 * If single links are cut, it depends on the leader whether the nodes at their ends serve. The
 * other nodes do.
 *
 * @param ends the ends of the new cuts; those of earlier ones are marked
 */
export function expectAfterCuts(ends: readonly number[], before: Observation): ExpectedState {
  const marked = before.nodes.filter(isImpaired).map(({ number }) => number);
  return expectOthersRegardless([...new Set([...ends, ...marked])], before);
}

const noElection =
  "no service is expected: the chain is down, and an election needs it; `fault chain start` starts it";

/**
 * @param sides groups of running nodes that reach each other
 * @returns `null` if one of them is a quorum
 */
function describeMissingQuorum(
  sides: readonly (readonly number[])[],
  { nodes }: Observation,
): string | null {
  const most = Math.max(...sides.map((side) => side.length));
  if (most * 2 > nodes.length) return null;
  const needed = `it takes ${quorumSize(nodes.length)} of ${nodes.length} members`;
  return `no service is expected: ${needed}, running together: ${most}; \`fault heal\` restores the others`;
}

/** Whether a side is without its leader while nobody can be elected. */
function awaitsElection(side: readonly number[], { nodes, head }: Observation): boolean {
  const leader = findLeader(nodes);
  return head === null && leader !== null && !side.includes(leader.number);
}

type Returning = Extract<NodeFault, "resume" | "restart" | "wipe" | "rollback">;

/**
 * A restarted node counts only once a quorum that stayed up lets it rejoin. If no quorum stayed up, it takes a cold start, which needs every member (protocol, section 8).
 */
export function expectAfterReturn(
  act: Returning,
  affected: readonly number[],
  before: Observation,
): ExpectedState {
  const { nodes } = before;
  const out = findImpaired(before, affected);
  const isBack = ({ number, process }: ObservedNode) =>
    (process === "runs" || affected.includes(number)) && !out.includes(number);
  const back = nodes.filter(isBack);
  const absent = nodes.filter((node) => !isBack(node));
  const stayedUp = ({ number, status }: ObservedNode) =>
    affected.includes(number) ? act === "resume" : isLive(status);
  const quorumStayedUp = isQuorum(back.filter(stayedUp), nodes);
  const numbersBack = back.map(({ number }) => number);
  if (absent.length === 0 || quorumStayedUp || !isQuorum(back, nodes)) {
    const served = servingNodes(before);
    // The nodes that have come back may be just what the others lacked.
    const others = served.length * 2 > nodes.length ? served : nodesInState("runs", before);
    const expected = expectOneSide(without(out, [...without(affected, others), ...affected]));
    return { ...expected, note: describeMissingQuorum([numbersBack], before) };
  }
  return expectNoService(
    numbersBack,
    "no service is expected: no quorum has run on without a break, and a cold start needs every " +
      `member: ${absent.map(describeAbsence).join(", ")}`,
  );
}

function describeAbsence({ number, process, marks }: ObservedNode): string {
  const impairments = marks.filter(({ hampers }) => hampers).map(({ text }) => text);
  const name = nodeName(number);
  return process === "runs" ? `${name} (${impairments.join(", ")})` : `${name} is ${process}`;
}

function isQuorum(some: readonly ObservedNode[], all: readonly ObservedNode[]): boolean {
  return some.length * 2 > all.length;
}

function expectOneSide(numbers: readonly number[]): ExpectedState {
  return { sides: [numbers], doubtful: [], leader: null, note: null };
}

/**
 * Nodes that cannot be expected to serve, because of a fault on them. Nodes that serve anyway are left out.
 *
 * @param starting nodes that are restarting, and count even if they served before
 */
function findImpaired({ nodes }: Observation, starting: readonly number[] = []): readonly number[] {
  return nodes
    .filter(({ number, trouble }) => trouble !== null || starting.includes(number))
    .filter(isImpaired)
    .map(({ number }) => number);
}

/** Each node is on a side of its own, so none should serve. */
function expectNoService(numbers: readonly number[], note: string | null): ExpectedState {
  return { sides: toSingletons(numbers), doubtful: [], leader: null, note };
}

function toSingletons(numbers: readonly number[]): readonly (readonly number[])[] {
  return numbers.map((number) => [number]);
}

function without(affected: readonly number[], numbers: readonly number[]): readonly number[] {
  return numbers.filter((number) => !affected.includes(number));
}
