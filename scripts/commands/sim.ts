/** `sim`: explores the deterministic simulation, or replays one seed or schedule of it. */

import { existsSync } from "node:fs";
import { type Command, InvalidArgumentError } from "commander";
import { createExplorers } from "../../test/simulation/explorer/explorers.ts";
import {
  readSchedule,
  type Schedule,
  schedules,
} from "../../test/simulation/explorer/schedules.ts";
import { replay as replaySchedule } from "../../test/simulation/explorer/tell.ts";
import {
  describeFailure,
  describeRuns,
  runSeeds as runMemberSeeds,
} from "../../test/simulation/member/runs.ts";
import { createAttempt } from "../../test/simulation/rules/attempts.ts";
import { rules } from "../../test/simulation/rules/rules.ts";
import { readRuns, writeFindings } from "../../test/simulation/rules/table.ts";
import { drawScenario } from "../../test/simulation/scenario.ts";
import { simulate } from "../../test/simulation/simulate.ts";
import { reportFailure } from "../../test/simulation/telling/report.ts";
import { processCount } from "../../test/simulation/workers/apart.ts";
import { runSeeds } from "../../test/simulation/workers/crew.ts";
import { describeTotals } from "../../test/simulation/workers/totals.ts";
import { columns } from "../lib/columns.ts";
import { exitCodes, newCommand, type Result } from "../lib/command.ts";
import { readGivenText } from "../lib/givenFile.ts";
import { say } from "../lib/terminal.ts";

type Options = {
  readonly seed?: number;
  readonly minutes: number;
  readonly seconds: number;
  readonly from?: number;
  readonly failures: number;
  readonly trace?: true;
  readonly rules?: true;
  readonly members?: true;
  /** A schedule's name, or its moves; true: all schedules that have names. */
  readonly exhaust?: string | true;
  readonly replay?: string;
};

export function command(): Command {
  return newCommand({
    name: "sim",
    description: "Simulates whole clusters on simulated time, network, disks, chain and hosts.",
    examples: [
      ["sim --minutes 10", "new seeds on all processors, from --from on"],
      ["sim --seed 42", "replays one seed; shrinks it when it fails"],
      ["sim --seed 42 --trace", "the same, with every line of its trace"],
      ["sim --members --minutes 10", "whole members, compared with a model of etcd"],
      ["sim --rules", "what breaks without each rule; writes rules/findings.tsv"],
      ["sim --exhaust", "every order of a few events, from dangerous schedules on"],
      ['sim --replay "elect B; call B1 C1"', "what a schedule of these does to each member"],
    ],
    ends: ["nothing broke", "an invariant broke"],
  })
    .option("--seed <n>", "replay this seed", wholeNumber)
    .option("--trace", "with --seed: print the whole trace")
    .option("--members", "simulate whole members: runtime, journal, store, leases and watches")
    .option("--rules", "switch off each rule of the protocol until an invariant breaks")
    .option("--minutes <n>", "explore for so long", positive, 1)
    .option("--from <n>", "first seed to explore (default: by the clock)", wholeNumber)
    .option("--failures <n>", "stop after so many failures; 0: never", wholeNumber, 1)
    .option("--exhaust [schedule]", "every order of a few events, from one schedule on or all")
    .option("--seconds <n>", "with --exhaust: for so long", positive, 60)
    .option("--replay <moves>", "play a schedule, or a file with one");
}

export async function main(args: readonly string[]): Promise<Result> {
  const options = command().parse(args, { from: "user" }).opts<Options>();
  if (options.rules) return tabulateRules();
  if (options.exhaust !== undefined) return exhaust(options.exhaust, options);
  if (options.replay !== undefined) return play(options.replay);
  if (options.members) return simulateMembers(options);
  return options.seed === undefined ? explore(options) : replay(options.seed, options);
}

function exitCodeFor(isBroken: boolean): number {
  return isBroken ? exitCodes.notDone : exitCodes.done;
}

async function tabulateRules(): Promise<Result> {
  const runs = readRuns();
  const attempt = createAttempt();
  const findings = await Promise.all(
    rules.map(({ name }) =>
      attempt({ without: name, known: runs.get(name) ?? null, isSearch: true }),
    ),
  );
  const table = columns(writeFindings(rules, findings)).join("\n");
  const document = {
    rules: rules.map(({ name, section }, at) => ({ name, section, found: findings[at] })),
  };
  return { exitCode: exitCodeFor(findings.includes(null)), document, text: table };
}

function replay(seed: number, { trace }: Options): Result {
  const scenario = drawScenario(seed);
  const outcome = simulate(scenario, trace);
  const isBroken = outcome.violation !== null;
  const lines = [
    ...outcome.trace,
    `seed ${seed}: ${JSON.stringify({ ...outcome, trace: undefined })}`,
    isBroken ? reportFailure(scenario) : "No invariant broke.",
  ];
  const document = { seed, ...outcome };
  return { exitCode: exitCodeFor(isBroken), document, text: lines.join("\n") };
}

const tellEveryMs = 60_000;

async function explore({ minutes, from, failures }: Options): Promise<Result> {
  const startedMs = Date.now();
  const first = from ?? startedMs % 1_000_000_000;
  let [ran, failed, toldMs] = [0, 0, startedMs];
  const totals = await runSeeds({ first, last: null }, ({ seed, violation }) => {
    if (violation !== null) {
      failed += 1;
      say(reportFailure(drawScenario(seed)));
    }
    ran += 1;
    if (Date.now() - toldMs >= tellEveryMs) {
      toldMs = Date.now();
      say(`from ${first}: ${ran} seeds so far, ${failed} failed`);
    }
    const hasEnough = failures > 0 && failed >= failures;
    return !hasEnough && Date.now() - startedMs < minutes * 60_000;
  });
  const text = `from ${first}: ${describeTotals(totals)}`;
  return { exitCode: exitCodeFor(failed > 0), document: { first, ...totals }, text };
}

async function simulateMembers({ seed, trace, minutes, from, failures }: Options): Promise<Result> {
  const startedMs = Date.now();
  const first = seed ?? from ?? startedMs % 1_000_000_000;
  let failed = 0;
  const runs = await runMemberSeeds({
    first,
    count: seed === undefined ? Number.MAX_SAFE_INTEGER - first : 1,
    keepsTrace: seed !== undefined && trace === true,
    isEnough({ violation }) {
      if (violation !== null) failed += 1;
      return (failures > 0 && failed >= failures) || Date.now() - startedMs >= minutes * 60_000;
    },
  });
  const broken = runs.filter(({ violation }) => violation !== null);
  const lines = [
    ...runs.flatMap((run) => run.trace),
    ...broken.map(describeFailure),
    `from ${first}: ${describeRuns(runs)}`,
  ];
  const document = { first, runs: runs.length, failed: broken };
  return { exitCode: exitCodeFor(failed > 0), document, text: lines.join("\n") };
}

/** Starts from each schedule, or from one. Bounds grow as long as time is left. */
async function exhaust(from: string | true, { seconds }: Options): Promise<Result> {
  const chosen = from === true ? schedules : { [from]: schedules[from] ?? readSchedule(from) };
  const turns = Math.ceil(Object.keys(chosen).length / processCount);
  const explore = createExplorers();
  const found = await Promise.all(
    Object.entries(chosen).map(async ([schedule, moves]) => {
      const each = await explore({ schedule: moves, seconds: seconds / turns });
      const verdict = `${schedule}: ${each.isBroken ? "BROKEN" : "nothing breaks"}`;
      say([verdict, ...each.lines].join("\n    "));
      return { schedule, ...each };
    }),
  );
  const isBroken = found.some((each) => each.isBroken);
  return { exitCode: exitCodeFor(isBroken), document: { schedules: found } };
}

function play(text: string): Result {
  const schedule: Schedule = readSchedule(existsSync(text) ? readGivenText(text) : text);
  const lines = replaySchedule(schedule);
  const isBroken = lines.at(-1)?.startsWith("=>") === true;
  return { exitCode: exitCodeFor(isBroken), document: { isBroken, lines }, text: lines.join("\n") };
}

function wholeNumber(text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw new InvalidArgumentError(`expected a whole number, got "${text}".`);
}

function positive(text: string): number {
  const value = Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  throw new InvalidArgumentError(`expected a positive number, got "${text}".`);
}
