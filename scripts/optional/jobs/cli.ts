/** Defines and checks the options of `job`. */

import { type Command, InvalidArgumentError, Option } from "commander";
import { z } from "zod";
import { calendarExpected, parseCalendar } from "../../../node/src/lib/calendar.ts";
import { findTimeZoneProblem } from "../../../node/src/lib/timeZone.ts";
import { tier } from "../../../node/src/optional/jobs/tiers.ts";
import {
  address,
  cores,
  folder,
  percent,
  variable,
  wei,
  wholeNumber,
} from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import { groupOptions, type OptionGroups } from "../../lib/optionGroups.ts";
import { withCluster } from "../clientOptions.ts";
import type { SigningJobsOptions } from "./open.ts";
import type { JobRequest, JobSpec } from "./post.ts";
import type { ScheduleRequest, Series } from "./schedule.ts";

export type Task =
  | { readonly kind: "post"; readonly request: JobRequest }
  | ({ readonly kind: "series"; readonly request: JobRequest } & Series)
  | ({ readonly kind: "schedule" } & ScheduleRequest)
  | { readonly kind: "schedules" }
  | { readonly kind: "unschedule"; readonly name: string }
  | { readonly kind: "show"; readonly id: string; readonly dir?: string; readonly byCid?: boolean }
  | { readonly kind: "logs"; readonly id: string; readonly follow: boolean }
  | { readonly kind: "confirm"; readonly id: string; readonly quality: number }
  | { readonly kind: "dispute"; readonly id: string; readonly reason: string }
  | { readonly kind: "cancel"; readonly id: string }
  | { readonly kind: "settle"; readonly id: string }
  | { readonly kind: "reputation"; readonly owner?: string };
export type JobOptions = SigningJobsOptions & { readonly task: Task };

const notes = `
The reward is held by a contract without an administrator. It goes to the worker once the cluster's members have signed that
the job is confirmed, or back to its creator; anyone may submit those signatures, which is what \`settle\` does.
`;

/** @throws UsageError; HelpWanted for `--help` */
export function parseJobOptions(args: readonly string[]): JobOptions {
  let task: Task | null = null;
  const job = command((chosen) => {
    task = chosen;
  });
  job.parse(args, { from: "user" });
  if (task === null) throw job.error("error: expected a command, such as post or show; see --help");
  return { ...job.opts<SigningJobsOptions>(), task };
}

export function command(onTask: (task: Task) => void = () => undefined): Command {
  const baseCommand = newCommand({
    name: "job",
    description:
      "Posts and manages jobs on a cluster's market. Workers are paid against a proof from the cluster.",
    notes,
    examples: [
      [
        "job post --module words.wasm --input book.txt --reward 1",
        "offers one ether for counting words",
      ],
      [
        "job post --image …@sha256:… --reward 1 --env API_KEY",
        "passes this shell's API_KEY to the worker only",
      ],
      [
        "job post --module sum.wasm --after c1 --reward 1",
        "runs after c1 is confirmed, with c1's result as input",
      ],
      [
        "job post --module a.wasm --every night --times 7 --reward 1",
        "funds seven nightly runs now",
      ],
      [
        "job schedule report --module a.wasm --every night",
        "runs unpaid until `job unschedule report`",
      ],
      ["job logs c1 --follow", "streams the job's output"],
      ["job show c1 --dir result", "shows its state, and downloads its result"],
      ["job confirm c1", "accepts the result"],
      ["job settle c1", "pays the worker, or refunds the creator"],
    ],
    exitMeanings: ["done", "it failed; the output shows the completed steps"],
  });
  const job = withMarket(baseCommand);
  addPostCommand(job, onTask);
  addReviewCommands(job, onTask);
  addScheduleCommands(job, onTask);
  job
    .command("settle")
    .description("submit the members' proof to the contract, which then pays or refunds")
    .argument("<id>", "the id of a finished job", parseFundedJobId)
    .action((id: string) => onTask({ kind: "settle", id }));
  job
    .command("reputation")
    .description("deploy, on any chain, a contract to which the cluster writes worker reputations")
    .option(
      "--owner <address>",
      "the account that may change the writer (default: the payer)",
      address,
    )
    .action((options: { owner?: string }) => onTask({ kind: "reputation", ...options }));
  return job;
}

/** Adds the options that select a cluster, and the account that pays on the cluster's chain. @see SigningJobsOptions */
export function withMarket(command: Command): Command {
  return withCluster(command).option(
    "--key <file>",
    "the payer's private key; created if missing",
    "creator.key",
  );
}

/** The commands with which a creator inspects, confirms or disputes a job. */
function addReviewCommands(job: Command, onTask: (task: Task) => void): void {
  const jobIdHelp = "the job's id, as printed by `post`";
  job
    .command("show")
    .description("show a job's state, worker and output, and the deadline for checking its result")
    .argument("<id>", jobIdHelp, parseJobId)
    .option(
      "--dir <folder>",
      "where to write the result files; never overwrites other files",
      folder,
    )
    .option("--by-cid", "write the files only under their CIDs, not also under their paths")
    .action((id: string, options: { dir?: string; byCid?: boolean }) =>
      onTask({ kind: "show", id, ...options }),
    );
  job
    .command("logs")
    .description(
      "show a job's output; for a paid job only when it ends, unless its worker streams it",
    )
    .argument("<id>", jobIdHelp, parseJobId)
    .option("-f, --follow", "stream output until the job has a result or ends", false)
    .action((id: string, { follow }: { follow: boolean }) => onTask({ kind: "logs", id, follow }));
  job
    .command("confirm")
    .description("accept the result, so that the worker can be paid")
    .argument("<id>", jobIdHelp, parseJobId)
    .option("--quality <percent>", "a rating for the worker's reputation", percent, 100)
    .action((id: string, { quality }: { quality: number }) =>
      onTask({ kind: "confirm", id, quality }),
    );
  job
    .command("dispute")
    .description("reject the result, and let an arbiter decide")
    .argument("<id>", jobIdHelp, parseJobId)
    .requiredOption(
      "--reason <text>",
      "the reason, visible to the arbiter and anyone who views the job",
    )
    .action((id: string, { reason }: { reason: string }) =>
      onTask({ kind: "dispute", id, reason }),
    );
  job
    .command("cancel")
    .description("cancel a job that has no result yet")
    .argument("<id>", jobIdHelp, parseJobId)
    .action((id: string) => onTask({ kind: "cancel", id }));
}

const postGroups: OptionGroups = {
  "What to run": ["--module", "--image", "--input", "--command", "--env"],
  "Reward and deadlines": ["--reward", "--hours", "--review"],
  Workers: ["--cpu", "--memory", "--network", "--verified-only", "--replication"],
  "When to start": [
    "--tier",
    "--after",
    "--after-state",
    "--not-before",
    "--every",
    "--time-zone",
    "--times",
  ],
};

function addPostCommand(job: Command, onTask: (task: Task) => void): void {
  const post = job.command("post").description("fund a job and offer it to workers");
  withJobSpecOptions(post)
    .requiredOption("--reward <coins>", "the reward in the chain's native coin, such as 0.5", wei)
    .option(
      "--after <id>",
      "a job of yours to wait for; its result files are in /inputs/ID; repeatable",
      (text: string, previous: readonly string[] = []) => [...previous, parseJobId(text)],
    )
    .addOption(
      new Option(
        "--after-state <state>",
        "the state that those jobs must reach (default: confirmed)",
      ).choices(["confirmed", "submitted"]),
    )
    .addOption(
      new Option(
        "--not-before <time>",
        "its earliest start, such as 2030-01-31T22:00Z; local without a zone",
      )
        .argParser(parseFutureTime)
        .conflicts("every"),
    )
    .addOption(everyOption())
    .addOption(timeZoneOption())
    .option(
      "--times <count>",
      "with --every: how many runs to fund now, each with the full reward",
      (text) => wholeNumber(text, 1, 100),
    )
    .action(({ every, timeZone, times, ...options }: AsOptions<JobRequest> & Partial<Series>) => {
      const request = toJobSpec(job, options);
      if (every === undefined && times === undefined && timeZone === undefined) {
        onTask({ kind: "post", request });
      } else if (every === undefined || times === undefined) {
        throw job.error(
          "error: expected --every and --times together; for unpaid jobs that repeat indefinitely, use `job schedule`",
        );
      } else {
        onTask({
          kind: "series",
          request,
          every,
          times,
          timeZone: timeZone ?? findLocalTimeZone(job),
        });
      }
    });
  groupOptions(post, postGroups);
}

function addScheduleCommands(job: Command, onTask: (task: Task) => void): void {
  const schedule = job
    .command("schedule")
    .description("schedule a recurring unpaid job; requires permission")
    .argument(
      "<name>",
      "lower-case letters, digits and hyphens; replaces the schedule of that name",
    );
  withJobSpecOptions(schedule)
    .addOption(everyOption().makeOptionMandatory())
    .addOption(timeZoneOption())
    .action(
      (name: string, options: AsOptions<JobSpec> & Pick<Series, "every"> & Partial<Series>) => {
        const { every, timeZone = findLocalTimeZone(job), ...work } = options;
        onTask({ kind: "schedule", name, every, timeZone, work: toJobSpec(job, work) });
      },
    );
  job
    .command("schedules")
    .description("list the schedules, with their last jobs and next runs")
    .action(() => onTask({ kind: "schedules" }));
  job
    .command("unschedule")
    .description("delete a schedule, but keep its jobs")
    .argument("<name>", "the schedule's name")
    .action((name: string) => onTask({ kind: "unschedule", name }));
}

function withJobSpecOptions(command: Command): Command {
  return command
    .option("--module <file>", "the WebAssembly (WASI) module to run")
    .option(
      "--image <name@sha256:…>",
      "the container image to run; a bare sha256:… names one that workers already have",
    )
    .addOption(
      new Option("--input <file>", "an input file, available as /inputs/CID; repeatable")
        .argParser(collect)
        .default([], "none"),
    )
    .addOption(
      new Option(
        "--command <text>",
        "an argument, for the entrypoint if the image has one; repeatable",
      )
        .argParser(collect)
        .default([], "for a module, the CIDs of its inputs"),
    )
    .addOption(
      new Option(
        "--env <name=value>",
        "a secret variable, with which the job waits for a verified worker; a bare name takes its value from this shell; repeatable",
      )
        .argParser(variable)
        .default({}, "none"),
    )
    .option(
      "--hours <count>",
      "hours until the result is due, from now or from the scheduled start",
      (text) => wholeNumber(text, 1, 720),
      24,
    )
    .option(
      "--review <hours>",
      "hours to dispute the result; after that the job is paid",
      (text) => wholeNumber(text, 1, 720),
      1,
    )
    .option(
      "--replication <count>",
      "how many different workers must produce the same result",
      (text) => wholeNumber(text, 1, 3),
      1,
    )
    .addOption(
      new Option("--tier <name>", "how soon it should start: in a minute, ten minutes, or a day")
        .choices(tier.options)
        .default("standard"),
    )
    .option("--verified-only", "accept only verified workers", false)
    .option("--network", "accept only workers that allow network access", false)
    .option("--cpu <cores>", "the CPU cores that the job needs", cores, 1)
    .option(
      "--memory <megabytes>",
      "the memory that the job needs",
      (text) => wholeNumber(text, 1, 999_999),
      256,
    );
}

/** A job specification whose fields have the names of their command-line options. */
type AsOptions<Spec extends JobSpec> = Omit<Spec, "inputs" | "memoryMb"> & {
  readonly input: readonly string[];
  readonly memory: number;
};

function toJobSpec<Options extends AsOptions<JobSpec>>(
  job: Command,
  { input, memory, ...rest }: Options,
) {
  if ((rest.module === undefined) === (rest.image === undefined)) {
    throw job.error("error: expected --module or --image");
  }
  return { ...rest, inputs: input, memoryMb: memory };
}

function everyOption(): Option {
  const description =
    'such as night (03:00), "15 minutes", "monday at 08:30", or cron: "0 3 * * *"';
  return new Option("--every <when>", description).argParser((text) => {
    if (parseCalendar(text) !== null) return text;
    throw new InvalidArgumentError(`${calendarExpected.replace("expected", "Expected")}.`);
  });
}

function timeZoneOption(): Option {
  return new Option(
    "--time-zone <name>",
    "the time zone for --every (default: this machine's)",
  ).argParser((text) => {
    const problem = findTimeZoneProblem(text);
    if (problem === null) return text;
    throw new InvalidArgumentError(`${problem.replace("expected", "Expected")}.`);
  });
}

/** The zone has no name if `TZ` is empty or unknown, which means UTC, or if it is a rule such as JST-9. */
function findLocalTimeZone(job: Command): string {
  const name: string | undefined = new Intl.DateTimeFormat().resolvedOptions().timeZone;
  if (name !== undefined && findTimeZoneProblem(name) === null) return name;
  if (new Date().getTimezoneOffset() === 0) return "UTC";
  return job.error(
    "error: this machine's time zone has no name: expected --time-zone, such as Europe/Berlin",
  );
}

/**
 * As in ISO 8601, a time without a zone is local. `Date.parse` alone would read a date without a time as UTC, and the
 * 31st of April as the 1st of May.
 */
function parseFutureTime(text: string): number {
  const day = text.slice(0, 10);
  const isDay = z.iso.date().safeParse(day).success;
  const ms = isDay ? Date.parse(text === day ? `${day}T00:00` : text) : Number.NaN;
  if (ms > Date.now()) return Math.ceil(ms / 1_000);
  throw new InvalidArgumentError(
    "Expected a time in the future, such as 2030-01-31T22:00Z, on a day that exists.",
  );
}

const collect = (text: string, previous: readonly string[]): readonly string[] => [
  ...previous,
  text,
];

function parseJobId(text: string): string {
  if (/^[cj][1-9]\d{0,15}$/.test(text)) return text;
  throw new InvalidArgumentError("Expected the id of a job, such as c1.");
}

function parseFundedJobId(text: string): string {
  if (/^c[1-9]\d{0,15}$/.test(text)) return text;
  throw new InvalidArgumentError("Expected the id of a job with a reward, such as c1.");
}
