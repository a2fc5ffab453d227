/** `sim`: runs the deterministic simulation with many seeds, or replays one seed or schedule. */

import { existsSync } from "node:fs";
import { type Command, InvalidArgumentError } from "commander";
import {
  describeAllHostsFailure,
  describeAllHostsRuns,
  runAllHostsSeeds,
  sumCounts,
} from "../../test/simulation/allHosts/runs.ts";
import { simulateAllHosts } from "../../test/simulation/allHosts/simulate.ts";
import { oneLogRevision } from "../../test/simulation/contract/checkpoints.ts";
import { replay as replaySchedule } from "../../test/simulation/explorer/describeSchedule.ts";
import { createExplorers } from "../../test/simulation/explorer/explorers.ts";
import {
  readSchedule,
  type Schedule,
  schedules,
} from "../../test/simulation/explorer/schedules.ts";
import {
  describeFailure,
  describeRuns,
  runSeeds as runMemberSeeds,
} from "../../test/simulation/member/runs.ts";
import { type Profile, profiles } from "../../test/simulation/profiles.ts";
import { createAttempt } from "../../test/simulation/rules/attempts.ts";
import { rules } from "../../test/simulation/rules/rules.ts";
import { readRuns, writeFindings } from "../../test/simulation/rules/table.ts";
import { simulate } from "../../test/simulation/simulate.ts";
import { reportFailure } from "../../test/simulation/tracing/report.ts";
import { processCount } from "../../test/simulation/workers/processRunner.ts";
import { runSeeds } from "../../test/simulation/workers/runSeeds.ts";
import { describeTotals } from "../../test/simulation/workers/totals.ts";
import { columns } from "../lib/columns.ts";
import { exitCodes, newCommand, type Result } from "../lib/command.ts";
import { readArgumentFile } from "../lib/givenFile.ts";
import { groupOptions } from "../lib/optionGroups.ts";
import { printLine } from "../lib/terminal.ts";

type Options = {
  readonly seed?: number;
  readonly minutes: number;
  readonly seconds: number;
  readonly from?: number;
  readonly failures: number;
  readonly trace?: true;
  readonly rules?: true;
  readonly members?: true;
  readonly liveness?: true;
  readonly recoveries?: true;
  readonly allHosts?: true;
  readonly seeds?: number;
  readonly contractRevision: number;
  /** The name of a schedule, or its moves as text. `true` selects all named schedules. */
  readonly exhaust?: string | true;
  readonly replay?: string;
};

export function command(): Command {
  const sim = newCommand({
    name: "sim",
    description: "Simulates whole clusters on simulated time, network, disks, chain and hosts.",
    examples: [
      ["sim --minutes 10", "explores new seeds on all CPUs, starting at --from"],
      ["sim --seed 42", "replays one seed; shrinks it when it fails"],
      ["sim --seed 42 --trace", "the same, with every line of its trace"],
      [
        "sim --members --minutes 10",
        "simulates whole members, and compares them with a model of etcd",
      ],
      ["sim --liveness", "short runs that end with the check that a connected majority serves"],
      ["sim --all-hosts --seeds 5000", "all hosts collude, and try to undo an anchored entry"],
      ["sim --rules", "finds what breaks without each rule; writes rules/findings.tsv"],
      ["sim --exhaust", "tries every order of a few events after each risky schedule"],
      ['sim --replay "elect B; call B1 C1"', "shows each member's state during this schedule"],
    ],
    exitMeanings: ["all invariants held", "an invariant was violated"],
  })
    .option("--seed <n>", "replay this seed", wholeNumber)
    .option("--trace", "with --seed: print the whole trace")
    .option("--members", "simulate whole members: runtime, journal, store, leases and watches")
    .option("--liveness", "short runs that only check that a connected majority serves")
    .option("--recoveries", "short runs in which the owner declares recoveries")
    .option("--all-hosts", "runs in which all hosts collude to undo an anchored entry")
    .option(
      "--seeds <n>",
      "with --all-hosts: run this many seeds, however long it takes",
      wholeNumber,
    )
    .option(
      "--contract-revision <n>",
      "with --all-hosts: the revision of the contract",
      wholeNumber,
      oneLogRevision,
    )
    .option("--rules", "switch off each rule of the protocol until an invariant breaks")
    .option("--minutes <n>", "how long to explore", parsePositive, 1)
    .option("--from <n>", "first seed to explore (default: based on the time)", wholeNumber)
    .option("--failures <n>", "stop after this many failures; 0: never", wholeNumber, 1)
    .option(
      "--exhaust [schedule]",
      "try every order of a few events after this schedule (default: after each named one)",
    )
    .option("--seconds <n>", "with --exhaust: how long to search", parsePositive, 60)
    .option("--replay <moves>", "replay a schedule, given directly or as a file");
  return groupOptions(sim, {
    "Kinds of runs": [
      "--members",
      "--liveness",
      "--recoveries",
      "--all-hosts",
      "--contract-revision",
      "--rules",
    ],
    Seeds: ["--seed", "--trace", "--minutes", "--seeds", "--from", "--failures"],
    "Every order of a few events": ["--exhaust", "--seconds", "--replay"],
  });
}

export async function main(args: readonly string[]): Promise<Result> {
  const options = command().parse(args, { from: "user" }).opts<Options>();
  if (options.rules) return tabulateRules();
  if (options.exhaust !== undefined) return exhaust(options.exhaust, options);
  if (options.replay !== undefined) return playSchedule(options.replay);
  if (options.allHosts)
    return options.seed === undefined
      ? exploreAllHosts(options)
      : replayAllHosts(options.seed, options);
  if (options.members) return simulateMembers(options);
  return options.seed === undefined ? explore(options) : replay(options.seed, options);
}

function exitCodeFor(isBroken: boolean): number {
  return isBroken ? exitCodes.failure : exitCodes.success;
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
    rules: rules.map(({ name, section }, index) => ({ name, section, found: findings[index] })),
  };
  return { exitCode: exitCodeFor(findings.includes(null)), document, text: table };
}

function chooseProfile({ liveness, recoveries }: Options): Profile {
  if (recoveries) return "recovery";
  return liveness ? "short" : "long";
}

function replay(seed: number, options: Options): Result {
  const scenario = profiles[chooseProfile(options)](seed);
  const outcome = simulate(scenario, options.trace);
  const isBroken = outcome.violation !== null;
  const lines = [
    ...outcome.trace,
    `seed ${seed}: ${JSON.stringify({ ...outcome, trace: undefined })}`,
    isBroken ? reportFailure(scenario) : "No invariant was violated.",
  ];
  const document = { seed, ...outcome };
  return { exitCode: exitCodeFor(isBroken), document, text: lines.join("\n") };
}

const reportIntervalMs = 60_000;

async function explore(options: Options): Promise<Result> {
  const { minutes, from, failures } = options;
  const startedMs = Date.now();
  const firstSeed = from ?? startedMs % 1_000_000_000;
  let [seedCount, failureCount, reportedAtMs] = [0, 0, startedMs];
  const seeds = { first: firstSeed, last: null, profile: chooseProfile(options) };
  const totals = await runSeeds(seeds, ({ seed, violation }) => {
    if (violation !== null) {
      failureCount += 1;
      printLine(reportFailure(profiles[seeds.profile](seed)));
    }
    seedCount += 1;
    if (Date.now() - reportedAtMs >= reportIntervalMs) {
      reportedAtMs = Date.now();
      printLine(`from ${firstSeed}: ${seedCount} seeds so far, ${failureCount} failed`);
    }
    const hasEnoughFailures = failures > 0 && failureCount >= failures;
    return !hasEnoughFailures && Date.now() - startedMs < minutes * 60_000;
  });
  const text = `from ${firstSeed}: ${describeTotals(totals)}`;
  return {
    exitCode: exitCodeFor(failureCount > 0),
    document: { first: firstSeed, ...totals },
    text,
  };
}

function replayAllHosts(seed: number, { contractRevision, trace }: Options): Result {
  const run = simulateAllHosts(seed, { contractRevision, isRecording: trace === true });
  const isBroken = run.violation !== null;
  const lines = [
    ...run.trace,
    describeAllHostsRuns([run]),
    isBroken ? describeAllHostsFailure(run) : "No invariant was violated.",
  ];
  return { exitCode: exitCodeFor(isBroken), document: run, text: lines.join("\n") };
}

async function exploreAllHosts({
  minutes,
  seeds,
  from,
  failures,
  contractRevision,
}: Options): Promise<Result> {
  const startedMs = Date.now();
  const first = from ?? startedMs % 1_000_000_000;
  const last = seeds === undefined ? null : first + seeds - 1;
  const failed: number[] = [];
  const runs = await runAllHostsSeeds({ first, last, contractRevision }, (run) => {
    if (run.violation !== null) {
      failed.push(run.seed);
      printLine(describeAllHostsFailure(run));
    }
    if (failures > 0 && failed.length >= failures) return false;
    return last !== null || Date.now() - startedMs < minutes * 60_000;
  });
  return {
    exitCode: exitCodeFor(failed.length > 0),
    document: { first, runs: runs.length, failed, counts: sumCounts(runs) },
    text: `from ${first}: ${describeAllHostsRuns(runs)}`,
  };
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
  const failedRuns = runs.filter(({ violation }) => violation !== null);
  const lines = [
    ...runs.flatMap((run) => run.trace),
    ...failedRuns.map(describeFailure),
    `from ${first}: ${describeRuns(runs)}`,
  ];
  const document = { first, runs: runs.length, failed: failedRuns };
  return { exitCode: exitCodeFor(failed > 0), document, text: lines.join("\n") };
}

/**
 * Searches exhaustively, starting from every named schedule or from the given one. The search bounds grow until the
 * time is up.
 */
async function exhaust(startSchedule: string | true, { seconds }: Options): Promise<Result> {
  const selectedSchedules =
    startSchedule === true
      ? schedules
      : { [startSchedule]: schedules[startSchedule] ?? readSchedule(startSchedule) };
  const roundCount = Math.ceil(Object.keys(selectedSchedules).length / processCount);
  const explore = createExplorers();
  const results = await Promise.all(
    Object.entries(selectedSchedules).map(async ([schedule, moves]) => {
      const each = await explore({ schedule: moves, seconds: seconds / roundCount });
      const verdict = `${schedule}: ${each.isBroken ? "BROKEN" : "nothing breaks"}`;
      printLine([verdict, ...each.lines].join("\n    "));
      return { schedule, ...each };
    }),
  );
  const isBroken = results.some((each) => each.isBroken);
  return { exitCode: exitCodeFor(isBroken), document: { schedules: results } };
}

function playSchedule(text: string): Result {
  const schedule: Schedule = readSchedule(existsSync(text) ? readArgumentFile(text) : text);
  const lines = replaySchedule(schedule);
  const isBroken = lines.at(-1)?.startsWith("=>") === true;
  return { exitCode: exitCodeFor(isBroken), document: { isBroken, lines }, text: lines.join("\n") };
}

function wholeNumber(text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value >= 0) return value;
  throw new InvalidArgumentError(`expected a whole number, got "${text}".`);
}

function parsePositive(text: string): number {
  const value = Number(text);
  if (Number.isFinite(value) && value > 0) return value;
  throw new InvalidArgumentError(`expected a positive number, got "${text}".`);
}
