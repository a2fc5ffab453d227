/** Defines and checks the options of `job`. */
import { type Command, InvalidArgumentError, Option } from "commander";
import {
  calendarExpected,
  calendarOf,
  isTimeZone,
} from "../../../node/src/services/jobs/calendar.ts";
import { tier } from "../../../node/src/services/jobs/tiers.ts";
import {
  address,
  cores,
  folder,
  percent,
  tokenOption,
  variable,
  wei,
  wholeNumber,
} from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import type { Where } from "../../operations/jobs/open.ts";
import type { Wanted, Work } from "../../operations/jobs/post.ts";
import type { Scheduled, Series } from "../../operations/jobs/schedule.ts";
import { withClusterOptions } from "../../target/options.ts";

export type Task =
  | { readonly kind: "post"; readonly wanted: Wanted }
  | ({ readonly kind: "series"; readonly wanted: Wanted } & Series)
  | ({ readonly kind: "schedule" } & Scheduled)
  | { readonly kind: "schedules" }
  | { readonly kind: "unschedule"; readonly name: string }
  | { readonly kind: "show"; readonly id: string; readonly dir?: string; readonly byCid?: boolean }
  | { readonly kind: "logs"; readonly id: string; readonly follow: boolean }
  | { readonly kind: "confirm"; readonly id: string; readonly quality: number }
  | { readonly kind: "dispute"; readonly id: string; readonly reason: string }
  | { readonly kind: "cancel"; readonly id: string }
  | { readonly kind: "settle"; readonly id: string }
  | { readonly kind: "reputation"; readonly owner?: string };
export type JobOptions = Where & { readonly task: Task };

const notes = `
The reward lies in a contract that nobody administers. It goes to the worker once the cluster's members have signed that
the job is confirmed, or back to its creator; anyone may bring those signatures there, which is what \`settle\` does.
`;

/** @throws UsageError; HelpWanted for `--help` */
export function parseJobOptions(args: readonly string[]): JobOptions {
  let task: Task | null = null;
  const job = command((chosen) => {
    task = chosen;
  });
  job.parse(args, { from: "user" });
  if (task === null) throw job.error("error: expected a command, such as post or show; see --help");
  return { ...job.opts<Where>(), task };
}

export function command(decide: (task: Task) => void = () => undefined): Command {
  const bare = newCommand({
    name: "job",
    description: "Has work done by a cluster's market, and paid by proof.",
    notes,
    examples: [
      ["job post --module words.wasm --input book.txt --reward 1", "one ether for counting words"],
      [
        "job post --image …@sha256:… --reward 1 --verified-only --env API_KEY",
        "with this shell's API_KEY, for its worker alone",
      ],
      ["job post --module sum.wasm --after c1 --reward 1", "once c1 is confirmed, with its result"],
      ["job post --module a.wasm --every night --times 7 --reward 1", "seven runs, funded now"],
      [
        "job schedule report --module a.wasm --every night",
        "unpaid, until `job unschedule report`",
      ],
      ["job logs c1 --follow", "what it prints while it runs"],
      ["job show c1 --dir result", "how far it is, and the files of its result"],
      ["job confirm c1", "what was handed in is good"],
      ["job settle c1", "pays whom the cluster says"],
    ],
    ends: ["all of it is done", "it failed, and says how far it came"],
  });
  const job = withMarket(bare);
  addPost(job, decide);
  addVerdicts(job, decide);
  addSchedules(job, decide);
  job
    .command("settle")
    .description("bring the members' word to the contract, which pays by it")
    .argument("<id>", "of a job that is over", fundedId)
    .action((id: string) => decide({ kind: "settle", id }));
  job
    .command("reputation")
    .description("create, on any chain, the contract that the cluster tells how workers did")
    .option(
      "--owner <address>",
      "the account that may name another writer (default: the payer)",
      address,
    )
    .action((given: { owner?: string }) => decide({ kind: "reputation", ...given }));
  return job;
}

/** The options for a cluster, and for the account that pays on its chain. @see Where */
export function withMarket(command: Command): Command {
  return withCluster(command).option(
    "--key <file>",
    "the payer's private key; created if there is none",
    "creator.key",
  );
}

/** The options for a cluster. @see Place */
export function withCluster(command: Command): Command {
  return withClusterOptions(command).addOption(
    tokenOption("as `login` prints it, for a cluster with permissions on"),
  );
}

/** The commands with which a creator looks at a job and judges it. */
function addVerdicts(job: Command, decide: (task: Task) => void): void {
  const about = "as `post` told it";
  job
    .command("show")
    .description("show a job's state, worker and output, and the deadline for checking its result")
    .argument("<id>", about, jobId)
    .option(
      "--dir <folder>",
      "where to write the files of its result; replaces no other file",
      folder,
    )
    .option("--by-cid", "writes them only under their CIDs, not also under their paths")
    .action((id: string, given: { dir?: string; byCid?: boolean }) =>
      decide({ kind: "show", id, ...given }),
    );
  job
    .command("logs")
    .description("show what a job prints; a paid one only at its end, unless its worker shares it")
    .argument("<id>", about, jobId)
    .option("-f, --follow", "go on until it has a result, or is over", false)
    .action((id: string, { follow }: { follow: boolean }) => decide({ kind: "logs", id, follow }));
  job
    .command("confirm")
    .description("say that the result is good: the worker may be paid")
    .argument("<id>", about, jobId)
    .option("--quality <percent>", "for the worker's reputation", percent, 100)
    .action((id: string, { quality }: { quality: number }) =>
      decide({ kind: "confirm", id, quality }),
    );
  job
    .command("dispute")
    .description("say that it is not, and leave it to an arbiter")
    .argument("<id>", about, jobId)
    .requiredOption("--reason <text>", "for the arbiter, and all who look at the job")
    .action((id: string, { reason }: { reason: string }) =>
      decide({ kind: "dispute", id, reason }),
    );
  job
    .command("cancel")
    .description("call it off, unless there is a result")
    .argument("<id>", about, jobId)
    .action((id: string) => decide({ kind: "cancel", id }));
}

function addPost(job: Command, decide: (task: Task) => void): void {
  withWork(job.command("post").description("fund a job, and have workers see it"))
    .requiredOption("--reward <coins>", "such as 0.5, of the chain's own", wei)
    .option(
      "--after <id>",
      "a job of yours to wait for; its result files are in /inputs/ID; repeatable",
      (text: string, before: readonly string[] = []) => [...before, jobId(text)],
    )
    .addOption(
      new Option(
        "--after-state <state>",
        "that those jobs have to reach (default: confirmed)",
      ).choices(["confirmed", "submitted"]),
    )
    .addOption(
      new Option("--not-before <time>", "its earliest start, such as 2030-01-31T22:00Z")
        .argParser(futureSeconds)
        .conflicts("every"),
    )
    .addOption(everyOption())
    .addOption(timeZoneOption())
    .option("--times <count>", "runs of --every to fund now, each with the whole reward", (text) =>
      wholeNumber(text, 1, 100),
    )
    .action(({ every, timeZone, times, ...given }: Given<Wanted> & Partial<Series>) => {
      const wanted = workIn(job, given);
      if (every === undefined && times === undefined && timeZone === undefined) {
        decide({ kind: "post", wanted });
      } else if (every === undefined || times === undefined) {
        throw job.error(
          "error: expected --every and --times together; `job schedule` has no end, and pays nothing",
        );
      } else {
        decide({ kind: "series", wanted, every, times, timeZone: timeZone ?? localZone() });
      }
    });
}

function addSchedules(job: Command, decide: (task: Task) => void): void {
  const schedule = job
    .command("schedule")
    .description(
      "have the cluster post a job without a reward again and again; needs the permission",
    )
    .argument(
      "<name>",
      "lower-case letters, digits and hyphens; replaces the schedule of that name",
    );
  withWork(schedule)
    .addOption(everyOption().makeOptionMandatory())
    .addOption(timeZoneOption())
    .action((name: string, given: Given<Work> & Pick<Series, "every"> & Partial<Series>) => {
      const { every, timeZone = localZone(), ...work } = given;
      decide({ kind: "schedule", name, every, timeZone, work: workIn(job, work) });
    });
  job
    .command("schedules")
    .description("list the schedules, with their last jobs and next runs")
    .action(() => decide({ kind: "schedules" }));
  job
    .command("unschedule")
    .description("end a schedule; its jobs stay")
    .argument("<name>", "as `schedules` lists it")
    .action((name: string) => decide({ kind: "unschedule", name }));
}

function withWork(command: Command): Command {
  return command
    .option("--module <file>", "of WebAssembly (WASI)")
    .option("--image <name@sha256:…>", "a container's; sha256:… is one that workers have")
    .addOption(
      new Option("--input <file>", "that it gets, by its CID in /inputs; repeatable")
        .argParser(listed)
        .default([], "none"),
    )
    .addOption(
      new Option(
        "--command <text>",
        "an argument, for the entrypoint if the image has one; repeatable",
      )
        .argParser(listed)
        .default([], "for a module, the CIDs of its inputs"),
    )
    .addOption(
      new Option(
        "--env <name=value>",
        "a variable that nobody but its worker reads; a name alone: with its value here; repeatable",
      )
        .argParser(variable)
        .default({}, "none"),
    )
    .option(
      "--hours <count>",
      "until it has to be handed in, from now or from its time",
      (text) => wholeNumber(text, 1, 720),
      24,
    )
    .option(
      "--review <hours>",
      "to dispute its result; after that it is paid",
      (text) => wholeNumber(text, 1, 720),
      1,
    )
    .option(
      "--replication <count>",
      "of different workers that have to come to the same result",
      (text) => wholeNumber(text, 1, 3),
      1,
    )
    .addOption(
      new Option("--tier <name>", "how soon it should start: in a minute, ten minutes, or a day")
        .choices(tier.options)
        .default("standard"),
    )
    .option("--verified-only", "for workers that somebody vouches for", false)
    .option("--network", "for workers that lend theirs", false)
    .option("--cpu <cores>", "that it needs", cores, 1)
    .option("--memory <megabytes>", "that it needs", (text) => wholeNumber(text, 1, 999_999), 256);
}

/** As the options name it. */
type Given<Of extends Work> = Omit<Of, "inputs" | "memoryMb"> & {
  readonly input: readonly string[];
  readonly memory: number;
};

function workIn<Options extends Given<Work>>(job: Command, { input, memory, ...rest }: Options) {
  if ((rest.module === undefined) === (rest.image === undefined)) {
    throw job.error("error: expected --module or --image");
  }
  return { ...rest, inputs: input, memoryMb: memory };
}

function everyOption(): Option {
  const about = 'such as night (03:00), "15 minutes", "monday at 08:30", or cron: "0 3 * * *"';
  return new Option("--every <when>", about).argParser((text) => {
    if (calendarOf(text) !== null) return text;
    throw new InvalidArgumentError(`${calendarExpected.replace("expected", "Expected")}.`);
  });
}

function timeZoneOption(): Option {
  return new Option("--time-zone <name>", "of --every (default: this machine's)").argParser(
    (text) => {
      if (isTimeZone(text)) return text;
      throw new InvalidArgumentError("Expected a time zone, such as Europe/Berlin.");
    },
  );
}

const localZone = (): string => new Intl.DateTimeFormat().resolvedOptions().timeZone ?? "UTC";

function futureSeconds(text: string): number {
  const ms = /^\d{4}-\d\d-\d\d/.test(text) ? Date.parse(text) : Number.NaN;
  if (ms > Date.now()) return Math.ceil(ms / 1_000);
  throw new InvalidArgumentError("Expected a time in the future, such as 2030-01-31T22:00Z.");
}

const listed = (text: string, before: readonly string[]): readonly string[] => [...before, text];

function jobId(text: string): string {
  if (/^[cj][1-9]\d{0,15}$/.test(text)) return text;
  throw new InvalidArgumentError("Expected the id of a job, such as c1.");
}

function fundedId(text: string): string {
  if (/^c[1-9]\d{0,15}$/.test(text)) return text;
  throw new InvalidArgumentError("Expected the id of a job with a reward, such as c1.");
}
