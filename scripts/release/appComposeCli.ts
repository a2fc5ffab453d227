/** Defines and checks the options of `app-compose`. */
import { type Command, InvalidArgumentError } from "commander";
import { newCommand } from "../lib/command.ts";
import type { ClusterValues } from "./appCompose.ts";
import { collectValues } from "./clusterValues.ts";
import { kmsCaKeySchema } from "./providerFile.ts";

export type AppComposeOptions = {
  readonly values: ClusterValues;
  readonly release: string;
  /** A Compose file with additional services to run beside each node. */
  readonly with?: string;
  readonly gateway: boolean;
  readonly publicLogs?: boolean;
  readonly kmsCaKey?: string;
  readonly output: string;
  readonly record: string;
};

/** @throws UsageError; HelpWanted for `--help` */
export function parseAppComposeOptions(args: readonly string[]): AppComposeOptions {
  const appCompose = command().parse(args, { from: "user" });
  const [values = {}] = appCompose.processedArgs as readonly ClusterValues[];
  const options = appCompose.opts<Omit<AppComposeOptions, "values">>();
  if (options.kmsCaKey !== undefined && !options.gateway)
    appCompose.error("error: --kms-ca-key and --no-gateway cannot be used together: choose one");
  return { values, ...options };
}

function parseCaKey(text: string): string {
  const key = kmsCaKeySchema.safeParse(text.toLowerCase().replace(/^0x/, "")).data;
  if (key !== undefined) return key;
  throw new InvalidArgumentError("expected a P-256 key of 91 bytes in hex, which begins with 3059");
}

export function command(): Command {
  return newCommand({
    name: "app-compose",
    description:
      "Writes the app-compose.json of a cluster, the same for all of its members, and prints its compose hash. " +
      "It takes node variables. The file is public, so write {key} in place of an API key in RPC_URLS.",
    examples: [
      [
        "app-compose --release 1.0.0 CONTRACT_ADDRESS=0x… RPC_URLS=https://a.example",
        "with only the required variables",
      ],
    ],
    exitMeanings: ["the file was written", "it failed"],
  })
    .argument(
      "<NAME=value...>",
      "node variables; RPC_URLS and CONTRACT_ADDRESS are required",
      collectValues,
    )
    .requiredOption("--release <version>", "the recorded release that the nodes run")
    .option(
      "--with <file>",
      "a compose file with services to run beside each node: see docs/optional/postgres-and-kubernetes.md#in-cvms",
    )
    .option("--no-gateway", "for CVMs without dstack's gateway")
    .option("--public-logs", "let anyone read the logs of all containers")
    .option("--no-public-logs", "keep the logs private (the default)")
    .option(
      "--kms-ca-key <hex>",
      "write Phala Cloud's form, with the caPubkey of the KMS contract's kmsInfo()",
      parseCaKey,
    )
    .option("--output <file>", "the file to write", "app-compose.json")
    .option("--record <file>", "the file that lists the releases", "compose/releases.json");
}
