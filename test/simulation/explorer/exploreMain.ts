/**
 * Explores one schedule in a separate process, optionally with one of the core's rules switched off.
 *
 *     node exploreMain.ts <an ExplorationTask as JSON>
 *
 * Prints the result as JSON.
 */
import { findRule } from "../rules/rules.ts";
import { switchOff } from "../rules/switchOff.ts";
import type { Exploration } from "./explore.ts";
import { boundsOf, widen } from "./option.ts";
import type { Schedule } from "./schedules.ts";

export type ExplorationTask = {
  readonly schedule: Schedule;
  /** Explore for this long, with ever wider bounds. If not given: the schedule's own bounds, without a time limit. */
  readonly seconds?: number;
  /** The name of the rule to switch off. */
  readonly without?: string;
};

export type ExplorationResult = {
  readonly isBroken: boolean;
  /** Everything within the schedule's own bounds was tried. */
  readonly isComplete: boolean;
  /** For people. A schedule that breaks an invariant was replayed from its text. */
  readonly lines: readonly string[];
};

async function run({ schedule, seconds, without }: ExplorationTask): Promise<ExplorationResult> {
  if (without !== undefined) switchOff(findRule(without));
  // Only now: these modules import the core, so the rule must be off before.
  const [{ explore }, { begin }, { describeRounds }] = await Promise.all([
    import("./explore.ts"),
    import("./schedules.ts"),
    import("./describeSchedule.ts"),
  ]);
  const endMs = performance.now() + (seconds ?? Number.POSITIVE_INFINITY) * 1_000;
  const isOver = () => performance.now() >= endMs;
  const cluster = begin(schedule);
  const first = explore(cluster, boundsOf(schedule.bounds), isOver);
  const rounds: Exploration[] = [first];
  let last = first;
  while (seconds !== undefined && !isOver() && last.violation === null) {
    last = explore(cluster, widen(last.bounds), isOver);
    rounds.push(last);
  }
  return {
    isBroken: last.violation !== null,
    isComplete: first.isComplete,
    lines: describeRounds(schedule, rounds),
  };
}

console.log(JSON.stringify(await run(JSON.parse(process.argv[2] ?? "null"))));
