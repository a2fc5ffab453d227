/** Defines and checks the options of `receipt`. */
import type { Command } from "commander";
import { newCommand } from "../../lib/command.ts";
import { type ChainOptions, type LocalOptions, withClusterOptions } from "../../target/options.ts";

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
  const problem = problemOf(options);
  if (problem !== null) receipt.error(`error: ${problem}`);
  return options;
}

export function command(): Command {
  const receipt = newCommand({
    name: "receipt",
    description: "Checks a receipt or a proof against the contract's members; relies on no node.",
    examples: [
      ["receipt receipt.json --on-chain", "of the cluster on this machine; asks its contract too"],
      ["receipt - --rpc URL --contract 0x…", "of any other, from the standard input"],
      ["receipt receipt.json --roster roster.json", "offline, by a roster that was saved"],
    ],
    ends: ["it holds", "it does not, or the chain cannot say"],
  });
  // It asks no member.
  return withClusterOptions(receipt, { url: null, cluster: null })
    .argument("<file>", "what GET /receipts/{index} or GET /proof answered; - for standard input")
    .option("--roster <file>", "a roster saved before: fully offline")
    .option("--save-roster <file>", "writes the roster that was read from the chain")
    .option("--on-chain", "asks the contract about the certificate as well", false);
}

function problemOf({ roster, saveRoster, rpc, contract }: ReceiptOptions): string | null {
  if (roster === undefined && rpc !== undefined && contract === undefined) {
    return "--rpc needs --contract: a receipt must not choose the contract it is held against";
  }
  if (roster !== undefined && saveRoster !== undefined) {
    return "--save-roster writes what the chain says: expected it without --roster";
  }
  if (roster !== undefined && contract !== undefined) {
    return "--roster names its contract: expected it without --contract";
  }
  return null;
}
