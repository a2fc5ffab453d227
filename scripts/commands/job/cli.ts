/** Defines and checks the options of `job`. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { tier } from "../../../node/src/services/jobs/tiers.ts";
import {
  address,
  cores,
  dataDirOption,
  folder,
  httpUrl,
  tokenOption,
  variable,
  wei,
} from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import { wholeNumber } from "../../lib/wholeNumber.ts";
import type { Where } from "./open.ts";
import type { Wanted } from "./post.ts";

export type Task =
  | { readonly kind: "post"; readonly wanted: Wanted }
  | { readonly kind: "show"; readonly id: string; readonly dir?: string }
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
  const job = commandFor((chosen) => {
    task = chosen;
  });
  job.parse(args, { from: "user" });
  if (task === null) throw job.error("error: expected a command, such as post or show; see --help");
  return { ...job.opts<Where>(), task };
}

export function command(): Command {
  return commandFor(() => undefined);
}

function commandFor(decide: (task: Task) => void): Command {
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
      ["job show c1 --dir result", "how far it is, and the files of its result"],
      ["job confirm c1", "what was handed in is good"],
      ["job settle c1", "pays whom the cluster says"],
    ],
    ends: ["all of it is done", "it failed, and says how far it came"],
  });
  const job = withMarket(bare);
  addPost(job, decide);
  addVerdicts(job, decide);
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
  return command
    .option("--cluster <urls>", "members, with commas between (default: the local one's)", urls)
    .option("--rpc <url>", "the chain (default: the local cluster's)", httpUrl)
    .option("--contract <address>", "speaks to no other cluster", address)
    .addOption(tokenOption("as `login` prints it, for a cluster with permissions on"))
    .addOption(dataDirOption("the local cluster's data directory"));
}

/** The commands with which a creator looks at a job and judges it. */
function addVerdicts(job: Command, decide: (task: Task) => void): void {
  const about = "as `post` told it";
  job
    .command("show")
    .description("show a job's state, worker and output, and the deadline for checking its result")
    .argument("<id>", about, jobId)
    .option("--dir <folder>", "where to write the files of its result, by their CIDs", folder)
    .action((id: string, given: { dir?: string }) => decide({ kind: "show", id, ...given }));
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
  job
    .command("post")
    .description("fund a job, and have workers see it")
    .option("--module <file>", "of WebAssembly (WASI)")
    .option("--image <name@sha256:…>", "a container's; sha256:… is one that workers have")
    .option("--input <file>", "that it gets, by its CID in /inputs; more than once", listed, [])
    .option(
      "--command <text>",
      "an argument, for the entrypoint if the image has one; repeatable (default: a module's CIDs)",
      listed,
      [],
    )
    .option(
      "--env <name=value>",
      "a variable that nobody but its worker reads; a name alone: with its value here; more than once",
      variable,
      {},
    )
    .requiredOption("--reward <coins>", "such as 0.5, of the chain's own", wei)
    .option(
      "--hours <count>",
      "until it has to be handed in",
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
    .option("--memory <megabytes>", "that it needs", (text) => wholeNumber(text, 1, 999_999), 256)
    .action(({ input: inputs, memory: memoryMb, ...rest }: Posting) => {
      if ((rest.module === undefined) === (rest.image === undefined)) {
        throw job.error("error: expected --module or --image");
      }
      decide({ kind: "post", wanted: { ...rest, inputs, memoryMb } });
    });
}

type Posting = Omit<Wanted, "inputs" | "memoryMb"> & {
  readonly input: readonly string[];
  readonly memory: number;
};

const percent = (text: string): number => wholeNumber(text, 0, 100);

const listed = (text: string, before: readonly string[]): readonly string[] => [...before, text];

function urls(text: string): readonly string[] {
  return text.split(",").map((each) => httpUrl(each.trim()));
}

function jobId(text: string): string {
  if (/^[cj][1-9]\d{0,15}$/.test(text)) return text;
  throw new InvalidArgumentError("Expected the id of a job, such as c1.");
}

function fundedId(text: string): string {
  if (/^c[1-9]\d{0,15}$/.test(text)) return text;
  throw new InvalidArgumentError("Expected the id of a job with a reward, such as c1.");
}
