/** Defines and checks the options of `compose-hash`. */
import type { Command } from "commander";
import { address, httpUrl } from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";

export type HashOptions = {
  /** `-` is the standard input. */
  readonly file: string;
  readonly strict: boolean;
  readonly force: boolean;
  readonly add: boolean;
  readonly remove: boolean;
  readonly rpc?: string;
  readonly contract?: string;
  readonly calldata: boolean;
};

/** @throws UsageError; HelpWanted for `--help` */
export function parseHashOptions(args: readonly string[]): HashOptions {
  const composeHash = command().parse(args, { from: "user" });
  const [file = ""] = composeHash.args;
  const options = { file, ...composeHash.opts<Omit<HashOptions, "file">>() };
  const problem = problemOf(options);
  if (problem !== null) composeHash.error(`error: ${problem}`);
  return options;
}

export function command(): Command {
  return newCommand({
    name: "compose-hash",
    description: "Prints the compose hash of an app-compose.json: SHA-256 of the file's bytes.",
    notes:
      "A file leaves something open if an image has no digest, or if the host can set a variable that is\n" +
      "not its to choose.",
    examples: [
      ["compose-hash app-compose.json --strict", "and fails if that leaves anything open"],
      ["compose-hash app-compose.json --add --contract 0x… --calldata", "the call that allows it"],
    ],
    ends: ["done", "refused, or the contract does not allow what it should"],
  })
    .argument("<file>", "the app-compose.json as it is deployed; - for standard input")
    .option("--strict", "fails when the hash leaves open what runs or whom it believes", false)
    .option("--add", "has the contract allow the hash, unless it leaves any of that open", false)
    .option("--force", "with --add: whatever the hash leaves open", false)
    .option("--remove", "has the contract allow it no longer; running nodes go on", false)
    .option("--rpc <url>", "the chain", httpUrl)
    .option("--contract <address>", "the membership contract", address)
    .option("--calldata", "prints the owner's call instead of sending it", false);
}

function problemOf(options: HashOptions): string | null {
  const { add, remove, rpc, contract, calldata, force, strict } = options;
  const named = rpc !== undefined || contract !== undefined || calldata;
  if (force && (strict || !add)) return "--force is for --add alone: expected it without --strict";
  if (add && remove) return "--add and --remove exclude each other: expected one of them";
  if (!add && !remove) {
    return named ? "--rpc, --contract and --calldata need --add or --remove" : null;
  }
  if (contract === undefined) return "--add and --remove need --contract";
  if (calldata && rpc !== undefined) return "--calldata asks no chain: expected it without --rpc";
  if (!calldata && rpc === undefined) return "--add and --remove need --rpc, or --calldata";
  return null;
}
