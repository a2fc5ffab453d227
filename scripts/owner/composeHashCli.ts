/** Defines and checks the options of `compose-hash`. */
import type { Command } from "commander";
import { address, httpUrl } from "../lib/arguments.ts";
import { newCommand } from "../lib/command.ts";

export type HashOptions = {
  /** `-` is the standard input. */
  readonly file: string;
  readonly strict: boolean;
  /** The folder of the deployment with whose file it is compared. */
  readonly dir?: string;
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
  const problem = findOptionProblem(options);
  if (problem !== null) composeHash.error(`error: ${problem}`);
  return options;
}

export function command(): Command {
  return newCommand({
    name: "compose-hash",
    description: "Prints the compose hash of an app-compose.json: SHA-256 of the file's bytes.",
    notes:
      "A file is not fully pinned if an image has no digest, if the host can set a variable that it should\n" +
      "not control, or if it has a script or another field that no release has.\n" +
      "The file is also compared with the app-compose.json of the deployment, if there is one.",
    examples: [
      ["compose-hash app-compose.json --strict", "fails unless the file is fully pinned"],
      ["compose-hash cloud.json --strict --dir prod", "and unless it matches that deployment's"],
      [
        "compose-hash app-compose.json --add --contract 0x… --calldata",
        "prints the call that allows the hash",
      ],
    ],
    exitMeanings: ["done", "refused, or the contract was not updated"],
  })
    .argument("<file>", "the app-compose.json as it is deployed; - for standard input")
    .option("--strict", "fail unless the file is fully pinned, and matches the deployment's", false)
    .option("--dir <folder>", "the deployment to compare the file with (default: deployment)")
    .option("--add", "add the hash to the contract's allowlist, if the file is fully pinned", false)
    .option("--force", "with --add: add it even if the file is not fully pinned", false)
    .option("--remove", "remove the hash from the allowlist; running nodes keep running", false)
    .option("--rpc <url>", "the chain's RPC URL", httpUrl)
    .option("--contract <address>", "the membership contract", address)
    .option("--calldata", "print the owner's call instead of sending it", false);
}

function findOptionProblem(options: HashOptions): string | null {
  const { add, remove, rpc, contract, calldata, force, strict } = options;
  const hasChainOptions = rpc !== undefined || contract !== undefined || calldata;
  if (force && (strict || !add)) return "--force requires --add, and cannot be used with --strict";
  if (add && remove) return "--add and --remove cannot be used together: choose one";
  if (!add && !remove) {
    return hasChainOptions ? "--rpc, --contract and --calldata need --add or --remove" : null;
  }
  if (contract === undefined) return "--add and --remove need --contract";
  if (calldata && rpc !== undefined)
    return "--calldata does not contact a chain, so it cannot be used with --rpc";
  if (!calldata && rpc === undefined) return "--add and --remove need --rpc, or --calldata";
  return null;
}
