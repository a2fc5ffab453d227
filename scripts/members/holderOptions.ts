/** The options with which `join` and `leave` work on a cluster on dstack, for a token's holder. */
import { type Command, Option } from "commander";
import { withSigner } from "../lib/arguments.ts";
import { UsageError } from "../lib/command.ts";

const localNames = ["dataDir", "timeout", "forget"];
const commonNames = ["json"];

export function withHolderOptions(command: Command, tokenHelp: string): Command {
  return withSigner(command)
    .option("--token <name>", tokenHelp)
    .option(
      "--dir <folder>",
      "the folder that the owner has committed; it is only read",
      "deployment",
    )
    .option("--member-dir <folder>", "where to keep your own files", "member")
    .addOption(new Option("--rpc <url>", "the chain's RPC URL").env("ETH_RPC_URL"))
    .option("--yes", "go on without asking for confirmation", false);
}

/**
 * @param selector names the options that select a holder's command
 * @throws UsageError if options for a local cluster and for a holder are mixed
 */
export function requireOneKind(command: Command, isHolder: boolean, selector: string): void {
  const stray = command.options.find((option) => {
    const name = option.attributeName();
    const isGiven = command.getOptionValueSource(name) === "cli" && !commonNames.includes(name);
    return isGiven && localNames.includes(name) === isHolder;
  });
  if (stray === undefined) return;
  throw new UsageError(
    isHolder
      ? `${stray.long} is for a local cluster: leave it out with ${selector}`
      : `${stray.long}: expected ${selector} as well`,
  );
}
