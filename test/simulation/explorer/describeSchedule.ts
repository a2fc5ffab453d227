/** Describes a schedule for people: each move, and its effect on the machines. */
import { sliceEntries } from "../../../node/src/consensus/state/log.ts";
import { Violation } from "../oracle/violation.ts";
import { describeEntry } from "../tracing/describe.ts";
import { formatBootName, type Machine } from "./cluster.ts";
import type { Exploration } from "./explore.ts";
import { findMove } from "./moves.ts";
import { describeBounds } from "./option.ts";
import { begin, formatSchedule, readSchedule, type Schedule } from "./schedules.ts";

/** The results of a schedule, with ever wider bounds. */
export function describeRounds(
  schedule: Schedule,
  rounds: readonly Exploration[],
): readonly string[] {
  const lines = rounds.map(describeRound);
  const last = rounds.at(-1);
  if (!last?.violation) return lines;
  const text = formatSchedule({ ...schedule, moves: [...schedule.moves, ...last.moves] });
  const again = `replay: npx dstack-cluster sim --replay ${JSON.stringify(text)}`;
  return [...lines, ...replay(readSchedule(text)), again];
}

function describeRound({ bounds, states, depth, isComplete, seconds }: Exploration): string {
  const reach = isComplete ? `exhausted after ${depth} moves` : `every order of ${depth} moves`;
  return `${describeBounds(bounds)}: ${reach}, ${states} states, ${seconds.toFixed(1)} s`;
}

/**
 * Returns lines. The last begins with "=>" if an invariant breaks.
 *
 * @throws Error if one of the moves cannot happen
 */
export function replay(schedule: Schedule): readonly string[] {
  let cluster = begin({ ...schedule, moves: [] });
  const lines = cluster.machines.map(describeMachine);
  for (const text of schedule.moves) {
    const { after } = findMove(cluster, text);
    lines.push(text);
    if (after instanceof Violation) return [...lines, `=> ${after.message}`];
    const known = new Set(cluster.machines.map(describeMachine));
    lines.push(...after.machines.map(describeMachine).filter((line) => !known.has(line)));
    cluster = after;
  }
  return lines;
}

function describeMachine({ boot, replica, ended }: Machine): string {
  const { status, view, promised, leadership, log, commitIndex } = replica;
  const entries = sliceEntries(log, log.before.index, log.last.index);
  const words = [
    ended ? "ended" : status,
    `sees mandate ${view?.mandate ?? "none"}`,
    `promised ${promised?.term ?? "none"}`,
    ...(leadership === null ? [] : [`${leadership.stage} in ${leadership.term}`]),
    `committed to ${commitIndex} of: ${entries.map((one) => describeEntry(one, formatBootName)).join(", ")}`,
  ];
  return `    ${formatBootName(boot.bootKey)} ${words.join("; ")}`;
}
