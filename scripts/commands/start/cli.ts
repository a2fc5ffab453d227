/** Defines and checks the options of `start`, with their defaults. */
import { existsSync } from "node:fs";
import { type Command, Option } from "commander";
import { dataDirOption, wholeNumber } from "../../lib/arguments.ts";
import { newCommand, UsageError } from "../../lib/command.ts";
import type { Wishes } from "../../local/plan.ts";
import { basePortMax, nodeCountMax } from "../../target/ports.ts";

export type StartOptions = Wishes & {
  readonly dataDir: string;
  readonly fresh: boolean;
  readonly detach: boolean;
  /** Put proxies into the nodes' path and make clocks adjustable, for `fault`. */
  readonly faults: boolean;
  /** Have the members follow the chain's governance and job book. */
  readonly governance: boolean;
  /** Set by `--detach` for the process that stays behind. */
  readonly inBackground: boolean;
};

type Parsed = Omit<StartOptions, keyof Wishes> & {
  readonly nodes?: number;
  readonly basePort?: number;
  readonly tls?: boolean;
  readonly blockTime?: number;
};

const blockTimeSecondsMax = 3_600;

/** @throws UsageError; HelpWanted for `--help` */
export function parseStartOptions(args: readonly string[]): StartOptions {
  const parsed = command().parse(args, { from: "user" }).opts<Parsed>();
  const { nodes: nodeCount, blockTime: blockTimeSeconds, ...rest } = parsed;
  // Otherwise each node would report it, some ten seconds later.
  const { SERVICES: files = "" } = process.env;
  const missing = files.split(",").find((file) => file && !existsSync(file));
  if (missing) throw new UsageError(`SERVICES: expected a file, and ${missing} is none here`);
  return { ...rest, nodeCount, blockTimeSeconds };
}

export function command(): Command {
  const start = newCommand({
    name: "start",
    description: "Starts a whole cluster on this machine: chain, guest agents, contract, nodes.",
    examples: [
      ["start", "three nodes, until Ctrl-C; the next start resumes them"],
      ["start --nodes 5 --detach", "five, in the background"],
      ["start --fresh --tls", "from nothing, with TLS for clients"],
      ["start --faults", "lets `fault` cut and slow links as well"],
    ],
    ends: ["it was stopped, or serves with --detach", "it cannot start"],
  });
  const options = [
    new Option(
      "--nodes <count>",
      `how many, 1 to ${nodeCountMax} (default: as before, else 3)`,
    ).argParser((text) => wholeNumber(text, 1, nodeCountMax)),
    new Option(
      "--base-port <port>",
      "node1's port; the others count up from it (default: as before, else 8081)",
    ).argParser((text) => wholeNumber(text, 1_024, basePortMax)),
    new Option("--tls", "nodes speak TLS with clients, each by a key that its quote names"),
    new Option("--no-tls", "they speak plain HTTP (default: as before, else this)"),
    dataDirOption("where the cluster keeps its data"),
    new Option("--fresh", "throw the data away and start over").default(false),
    new Option("--detach", "leave it running in the background; `stop` ends it").default(false),
    new Option(
      "--block-time <seconds>",
      "a block every so often (default: one per transaction)",
    ).argParser((text) => wholeNumber(text, 1, blockTimeSecondsMax)),
    new Option(
      "--faults",
      "`fault` can also cut, slow, clone, lie to and set the clocks of nodes",
    ).default(false),
    new Option(
      "--no-governance",
      "do not set up votes and paid jobs, so that a new store is empty, at revision 1",
    ),
    new Option("--in-background").default(false).hideHelp(),
  ];
  for (const option of options) start.addOption(option);
  return start;
}
