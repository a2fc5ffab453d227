/** Defines and checks the options of `app-compose`. */
import type { Command } from "commander";
import { newCommand } from "../../lib/command.ts";
import type { ClusterValues } from "../../operations/release/appCompose.ts";
import { collectValues } from "../shared/clusterValues.ts";

export type AppComposeOptions = {
  readonly values: ClusterValues;
  readonly release: string;
  /** A compose file with further services. */
  readonly with?: string;
  readonly output: string;
  readonly record: string;
};

/** @throws UsageError; HelpWanted for `--help` */
export function parseAppComposeOptions(args: readonly string[]): AppComposeOptions {
  const appCompose = command().parse(args, { from: "user" });
  const [values = {}] = appCompose.processedArgs as readonly ClusterValues[];
  return { values, ...appCompose.opts<Omit<AppComposeOptions, "values">>() };
}

export function command(): Command {
  return newCommand({
    name: "app-compose",
    description:
      "Writes the app-compose.json of a cluster, the same for all of its members, and prints its compose hash. " +
      "Takes a node's variables; what it writes is public, so an API key's place in RPC_URLS is {key}.",
    examples: [
      ["app-compose --release 0.1.0 CONTRACT_ADDRESS=0x… RPC_URLS=https://a.example", "the least"],
    ],
    ends: ["it is written", "it is not"],
  })
    .argument("<NAME=value...>", "RPC_URLS and CONTRACT_ADDRESS at least", collectValues)
    .requiredOption("--release <version>", "what the nodes run, of those that are recorded")
    .option(
      "--with <file>",
      "a compose file with services to run beside each node: see docs/postgres.md",
    )
    .option("--output <file>", "what to write", "app-compose.json")
    .option("--record <file>", "the file that lists the releases", "compose/releases.json");
}
