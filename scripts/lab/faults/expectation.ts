/** The state that a cluster should reach after a fault, as far as the protocol says. */
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import { isLive } from "../../local/members/status.ts";
import { nodeName } from "../../target/addresses.ts";
import {
  isHampered,
  leaderIn,
  numbersThat,
  numbersThatServe,
  type Observation,
  type ObservedNode,
} from "../observation.ts";
import type { NodeAct } from "./action.ts";
import type { Expected } from "./reaction.ts";

/** The nodes that serve now go on to. */
export function asBefore(before: Observation): Expected {
  return oneSide(expectedToServe(before));
}

/** All running nodes serve. */
export function allThatRun(before: Observation): Expected {
  return oneSide(without(hampered(before), numbersThat("runs", before)));
}

export function everybody(before: Observation): Expected {
  return oneSide(before.nodes.map(({ number }) => number));
}

/** The other nodes serve without these, which are gone. */
export function withoutThese(struck: readonly number[], before: Observation): Expected {
  const expected = ofTheOthers(struck, before);
  const left = without(struck, numbersThat("runs", before));
  return { ...expected, note: expected.note ?? tooFew([left], before) };
}

/** The other nodes serve, with these or without them. */
export function whateverBecomesOf(struck: readonly number[], before: Observation): Expected {
  return { ...ofTheOthers(struck, before), doubtful: struck };
}

function ofTheOthers(struck: readonly number[], before: Observation): Expected {
  const others = without(struck, expectedToServe(before));
  return awaitsElection(others, before) ? nobodyOf(others, noElection) : oneSide(others);
}

/**
 * The nodes that serve, and live members that only lag behind them: such a member still votes. Other nodes that were
 * in trouble before need not recover after another fault.
 */
function expectedToServe(before: Observation): readonly number[] {
  if (numbersThatServe(before).length === 0) return [];
  return before.nodes
    .filter((node) => node.trouble === null || (isLive(node.status) && !isHampered(node)))
    .map(({ number }) => number);
}

/** @param struck reach only each other; if `oneWay`, they hear the others but are not heard */
export function afterPartition(
  struck: readonly number[],
  before: Observation,
  oneWay: boolean,
): Expected {
  const running = numbersThat("runs", before);
  const cutOff = running.filter((number) => struck.includes(number));
  const others = without(struck, running);
  const sides = oneWay ? [others] : [cutOff, others];
  const headless = sides.filter((side) => awaitsElection(side, before));
  return {
    ...nobodyOf([], headless.length > 0 ? noElection : tooFew([cutOff, others], before)),
    sides: sides.flatMap((side) => (headless.includes(side) ? singly(side) : [side])),
  };
}

/**
 * If single links are cut, it depends on the leader whether the nodes at their ends serve. The
 * other nodes do.
 *
 * @param ends the ends of the new cuts; those of earlier ones are marked
 */
export function afterCuts(ends: readonly number[], before: Observation): Expected {
  const marked = before.nodes.filter(isHampered).map(({ number }) => number);
  return whateverBecomesOf([...new Set([...ends, ...marked])], before);
}

const noElection =
  "no service is expected: the chain is down, and an election needs it; `fault chain start` starts it";

/**
 * @param sides groups of running nodes that reach each other
 * @returns `null` if one of them is a quorum
 */
function tooFew(sides: readonly (readonly number[])[], { nodes }: Observation): string | null {
  const most = Math.max(...sides.map((side) => side.length));
  if (most * 2 > nodes.length) return null;
  const needed = `it takes ${quorumSize(nodes.length)} of ${nodes.length} members`;
  return `no service is expected: ${needed}, running together: ${most}; \`fault heal\` restores the others`;
}

/** Whether a side is without its leader while nobody can be elected. */
function awaitsElection(side: readonly number[], { nodes, head }: Observation): boolean {
  const leader = leaderIn(nodes);
  return head === null && leader !== null && !side.includes(leader.number);
}

type Returning = Extract<NodeAct, "resume" | "restart" | "wipe" | "rollback">;

/**
 * A restarted node counts only once a quorum that has run on without a break lets it in. If no
 * quorum has, it takes a cold start, which needs every member (protocol, section 8).
 */
export function afterReturn(
  act: Returning,
  struck: readonly number[],
  before: Observation,
): Expected {
  const { nodes } = before;
  const out = hampered(before, struck);
  const isBack = ({ number, process }: ObservedNode) =>
    (process === "runs" || struck.includes(number)) && !out.includes(number);
  const back = nodes.filter(isBack);
  const absent = nodes.filter((node) => !isBack(node));
  const hasRunOn = ({ number, status }: ObservedNode) =>
    struck.includes(number) ? act === "resume" : isLive(status);
  const quorumRanOn = isQuorum(back.filter(hasRunOn), nodes);
  const numbersBack = back.map(({ number }) => number);
  if (absent.length === 0 || quorumRanOn || !isQuorum(back, nodes)) {
    const served = numbersThatServe(before);
    // The nodes that have come back may be just what the others lacked.
    const others = served.length * 2 > nodes.length ? served : numbersThat("runs", before);
    const expected = oneSide(without(out, [...without(struck, others), ...struck]));
    return { ...expected, note: tooFew([numbersBack], before) };
  }
  return nobodyOf(
    numbersBack,
    "no service is expected: no quorum has run on without a break, and a cold start needs every " +
      `member: ${absent.map(absenceOf).join(", ")}`,
  );
}

function absenceOf({ number, process, marks }: ObservedNode): string {
  const hampering = marks.filter(({ hampers }) => hampers).map(({ text }) => text);
  const name = nodeName(number);
  return process === "runs" ? `${name} (${hampering.join(", ")})` : `${name} is ${process}`;
}

function isQuorum(some: readonly ObservedNode[], all: readonly ObservedNode[]): boolean {
  return some.length * 2 > all.length;
}

function oneSide(numbers: readonly number[]): Expected {
  return { sides: [numbers], doubtful: [], leader: null, note: null };
}

/**
 * Nodes that cannot be expected to serve, because of what is done to them. Those that serve all the
 * same are left out.
 *
 * @param starting they may have served before
 */
function hampered({ nodes }: Observation, starting: readonly number[] = []): readonly number[] {
  return nodes
    .filter(({ number, trouble }) => trouble !== null || starting.includes(number))
    .filter(isHampered)
    .map(({ number }) => number);
}

/** Each node is on a side of its own, so none should serve. */
function nobodyOf(numbers: readonly number[], note: string | null): Expected {
  return { sides: singly(numbers), doubtful: [], leader: null, note };
}

function singly(numbers: readonly number[]): readonly (readonly number[])[] {
  return numbers.map((number) => [number]);
}

function without(struck: readonly number[], numbers: readonly number[]): readonly number[] {
  return numbers.filter((number) => !struck.includes(number));
}
