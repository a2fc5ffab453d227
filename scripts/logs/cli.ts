/** The options of `logs`. */
import type { Command } from "commander";
import { withClusterOptions } from "../clusterAccess/options.ts";
import { folder, wholeNumber } from "../lib/arguments.ts";
import { newCommand, UsageError } from "../lib/command.ts";
import { groupOptions } from "../lib/optionGroups.ts";
import {
  attestationFlags,
  type ParsedOptions,
  readKeys,
  repeatedRpcOption,
  toMilliseconds,
  withAttestationOptions,
  withPlaintextOption,
} from "../verify/verifyOptions.ts";
import type { LogOptions } from "./openLog.ts";

type OwnOptions = {
  readonly dir: string;
  readonly tail?: number;
  readonly follow?: boolean;
  readonly raw?: boolean;
  readonly json?: boolean;
};

const notes = `
A member in a CVM is verified first, and only then gets the password of the store's user \`root\`. That comes from
ETCDCTL_PASSWORD, from the file root-password in --dir, or from the terminal. The member needs no leader, quorum or
token, and keeps about 1 MiB of lines.

For a node of a local cluster, this reads its log file.
`;

export function command(): Command {
  const logs = newCommand({
    name: "logs",
    description: "Prints a member's log, including the lines from before its last restart.",
    notes,
    examples: [
      ["logs node2", "for the cluster in deployment/, or else the local one"],
      ["logs node2 --tail 20 --follow", "prints the last lines, and then each new one"],
      ["logs node2 --follow --raw", "prints one JSON object per line"],
    ],
    exitMeanings: ["printed", "the member is unreachable, fails verification or refuses"],
  })
    .argument("<member>", "the member's name, such as node1, or its URL")
    .option(
      "-n, --tail <lines>",
      "print only this many of the last lines (default: all)",
      parseTail,
    )
    .option("-f, --follow", "keep printing new lines, also after the member restarts")
    .option("--raw", "print the lines as the node wrote them, in JSON")
    .option("--dir <folder>", "the folder written by `deploy`", folder, "deployment");
  const rpc = repeatedRpcOption("a majority").default([], "the members' own");
  return groupOptions(
    withAttestationOptions(
      withPlaintextOption(withClusterOptions(logs, { url: null, cluster: null, rpc })),
    ),
    {
      Lines: ["--tail", "--follow", "--raw"],
      Cluster: ["--dir", "--rpc", "--rpc-plaintext", "--contract", "--data-dir", "--compose"],
      Attestation: attestationFlags,
    },
  );
}

/** @throws UsageError; HelpWanted for `--help` */
export function parseLogsOptions(args: readonly string[]): LogOptions & OwnOptions {
  const logs = command().parse(args, { from: "user" });
  const options = toMilliseconds(logs.opts<ParsedOptions & OwnOptions>());
  const [selectedBy = null, ...others] = (
    ["dir", "contract", "dataDir", "compose"] as const
  ).filter((name) => logs.getOptionValueSource(name) === "cli");
  if (selectedBy === "dir" && others.length > 0)
    throw new UsageError(
      "--dir names the cluster: expected no --contract, --data-dir or --compose",
    );
  if (options.follow && options.json)
    throw new UsageError("--json prints one document, so it cannot follow: use --follow --raw");
  const [member = ""] = logs.args;
  return { ...options, member, selectedBy, rpcKeys: readKeys(logs, options.rpc) };
}

function parseTail(text: string): number {
  return text === "all" ? Number.POSITIVE_INFINITY : wholeNumber(text, 0, 1_000_000);
}
