/** Defines and checks the options of `receipt`. */
import type { Command } from "commander";
import {
  type ChainOptions,
  type LocalOptions,
  withClusterOptions,
} from "../../clusterAccess/options.ts";
import { newCommand } from "../../lib/command.ts";

export type ReceiptOptions = LocalOptions &
  ChainOptions & {
    /** `-` reads the standard input. */
    readonly file: string;
    readonly roster?: string;
    readonly saveRoster?: string;
    readonly onChain: boolean;
  };

/** @throws UsageError; HelpWanted for `--help` */
export function parseReceiptOptions(args: readonly string[]): ReceiptOptions {
  const receipt = command().parse(args, { from: "user" });
  const [file = ""] = receipt.args;
  const options = { file, ...receipt.opts<Omit<ReceiptOptions, "file">>() };
  const problem = findOptionProblem(options);
  if (problem !== null) receipt.error(`error: ${problem}`);
  return options;
}

export function command(): Command {
  const receipt = newCommand({
    name: "receipt",
    description:
      "Verifies a receipt or a proof against the members in the contract, without trusting any node.",
    examples: [
      ["receipt receipt.json --on-chain", "for the local cluster; also checks on the chain"],
      ["receipt - --rpc URL --contract 0x…", "for another cluster, from standard input"],
      ["receipt receipt.json --roster roster.json", "offline, against a saved roster"],
    ],
    exitMeanings: ["it is valid", "it is invalid, or the chain is unreachable"],
  });
  // This command contacts no member, so it has no --url or --cluster.
  return withClusterOptions(receipt, { url: null, cluster: null })
    .argument("<file>", "the response of GET /receipts/{index} or GET /proof; - for standard input")
    .option("--roster <file>", "verify offline against this saved roster")
    .option("--save-roster <file>", "save the roster that was read from the chain")
    .option("--on-chain", "also verify the certificate with the contract", false);
}

function findOptionProblem({ roster, saveRoster, rpc, contract }: ReceiptOptions): string | null {
  if (roster === undefined && rpc !== undefined && contract === undefined) {
    return "--rpc needs --contract: the contract that the receipt names cannot be trusted";
  }
  if (roster !== undefined && saveRoster !== undefined) {
    return "--save-roster saves the roster from the chain, so it cannot be used with --roster";
  }
  if (roster !== undefined && contract !== undefined) {
    return "--roster already names the contract, so it cannot be used with --contract";
  }
  return null;
}
