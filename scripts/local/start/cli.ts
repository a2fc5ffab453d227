/** Defines and checks the options of `start`, with their defaults. */

import { existsSync } from "node:fs";
import { type Command, Option } from "commander";
import { basePortMax, nodeCountMax } from "../../clusterAccess/ports.ts";
import { blockTime, dataDirOption, wholeNumber } from "../../lib/arguments.ts";
import { newCommand, UsageError } from "../../lib/command.ts";
import { groupOptions } from "../../lib/optionGroups.ts";
import type { ClusterSettings } from "../plan.ts";

export type StartOptions = ClusterSettings & {
  readonly dataDir: string;
  readonly fresh: boolean;
  /** The backup from which the cluster is recovered, and the file with the key that decrypts it. */
  readonly recover?: string;
  readonly identity?: string;
  readonly detach: boolean;
  readonly watch: boolean;
  /** Routes the nodes' connections through proxies and makes their clocks adjustable, for `fault`. */
  readonly faults: boolean;
  /** Makes the members follow the governance contracts and the job book on the chain. */
  readonly governance: boolean;
  /** Set by `--detach` for the background process. */
  readonly inBackground: boolean;
};

type ParsedOptions = Omit<StartOptions, keyof ClusterSettings> & {
  readonly nodes?: number;
  readonly basePort?: number;
  readonly tls?: boolean;
  readonly production?: boolean;
  readonly blockTime?: number;
};

/** @throws UsageError; HelpWanted for `--help` */
export function parseStartOptions(args: readonly string[]): StartOptions {
  const parsed = command().parse(args, { from: "user" }).opts<ParsedOptions>();
  const { nodes: nodeCount, blockTime: blockTimeSeconds, ...rest } = parsed;
  if (rest.identity !== undefined && rest.recover === undefined)
    throw new UsageError("--identity works only with --recover");
  if (rest.recover === "-" && rest.detach)
    throw new UsageError("--detach cannot read the standard input: expected a file in --recover");
  // Check the files now. Otherwise each node would report a missing file about ten seconds later.
  const { SERVICES: files = "" } = process.env;
  if (rest.watch && files === "")
    throw new UsageError(
      "--watch has nothing to watch: expected your service's file in SERVICES, as in `SERVICES=service.ts npx dstack-cluster start --watch`",
    );
  const missingFile = files.split(",").find((file) => file && !existsSync(file));
  if (missingFile)
    throw new UsageError(`SERVICES: expected a file, but ${missingFile} does not exist`);
  return { ...rest, nodeCount, blockTimeSeconds };
}

export function command(): Command {
  const start = newCommand({
    name: "start",
    description: "Starts a whole cluster on this machine: chain, guest agents, contract, nodes.",
    examples: [
      ["start", "runs three nodes until Ctrl-C; the next start resumes them"],
      ["start --nodes 5 --detach", "runs five nodes in the background"],
      ["start --fresh --tls", "deletes the old data, and serves clients over TLS"],
      ["start --production", "has TLS, a root password and three RPC providers"],
      ["start --faults", "lets `fault` cut and slow links as well"],
      ["start --recover today.backup", "replaces all members, and restores this backup"],
    ],
    exitMeanings: ["stopped, or running with --detach", "failed to start"],
  });
  const options = [
    new Option(
      "--nodes <count>",
      `the number of nodes, 1 to ${nodeCountMax} (default: as in the last start, otherwise 3)`,
    ).argParser((text) => wholeNumber(text, 1, nodeCountMax)),
    new Option(
      "--base-port <port>",
      "node1's port; the others count up from it (default: as in the last start, otherwise 8081)",
    ).argParser((text) => wholeNumber(text, 1_024, basePortMax)),
    new Option("--tls", "serve clients over TLS, each node with the key in its quote"),
    new Option(
      "--no-tls",
      "serve plain HTTP (default: as in the last start, otherwise plain HTTP)",
    ),
    new Option(
      "--production",
      "run it like a deployed cluster: attested TLS, a root password, and three RPC providers with limits",
    ),
    new Option("--no-production", "undo --production, which later starts otherwise keep"),
    dataDirOption("where the cluster keeps its data"),
    new Option("--fresh", "delete the data and start over").default(false),
    new Option(
      "--recover <file>",
      "as a drill: set all disks aside, and recover from this backup under the same contract",
    ).conflicts("fresh"),
    new Option("-i, --identity <file>", "with --recover: the backup's private key"),
    new Option("--detach", "leave it running in the background; `stop` ends it").default(false),
    new Option(
      "--watch",
      "restart the nodes when a file in SERVICES, or one that it imports, is saved and loads; the data is kept",
    )
      .default(false)
      .conflicts("detach"),
    new Option(
      "--block-time <seconds>",
      "mine a block at this interval, such as 0.2 or 12 (default: one per transaction)",
    ).argParser(blockTime),
    new Option("--faults", "let `fault` inject network, clock, RPC and clone faults").default(
      false,
    ),
    new Option(
      "--no-governance",
      "do not set up votes and paid jobs, so that a new store is empty, at revision 1",
    ),
    new Option("--in-background").default(false).hideHelp(),
  ];
  for (const option of options) start.addOption(option);
  return groupOptions(start, {
    "Main options": ["--nodes", "--detach", "--watch", "--fresh", "--data-dir", "--base-port"],
    "The cluster's shape": [
      "--production",
      "--no-production",
      "--tls",
      "--no-tls",
      "--block-time",
      "--no-governance",
    ],
    Drills: ["--faults", "--recover", "--identity"],
  });
}
