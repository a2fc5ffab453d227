/** `canteen`: creates the contract that Canteen's programs call, and keeps its list of containers current. */
import type { Command } from "commander";
import { withClusterOptions } from "../../../clusterAccess/options.ts";
import { tokenOption, wholeNumber } from "../../../lib/arguments.ts";
import { exitCodes, newCommand, type Result } from "../../../lib/command.ts";
import { stopRequested } from "../../../lib/stopRequested.ts";
import { printError } from "../../../lib/terminal.ts";
import { type ReporterOptions, startReporter } from "./reporter.ts";

export function command(): Command {
  const baseCommand = newCommand({
    name: "canteen",
    description:
      "Creates a contract with the functions of Canteen's contract, and reports the cluster's containers to it " +
      "until Ctrl-C. The contract reads the members from the membership contract.",
    notes:
      "The report makes the names of all images public on the chain. It is this key's claim, without a proof.\n" +
      "The key pays for one transaction after each change, and one every five minutes.",
    examples: [["canteen", "prints the CONTRACT_ADDRESS for Canteen's check_members.py"]],
  })
    .option("--key <file>", "the reporter's private key; created if missing", "canteen.key")
    .option(
      "--interval <seconds>",
      "how often to check the cluster for changes",
      (text) => wholeNumber(text, 1, 300),
      5,
    );
  return withClusterOptions(baseCommand).addOption(tokenOption());
}

export async function main(args: readonly string[]): Promise<Result> {
  const options = command().parse(args, { from: "user" }).opts<ReporterOptions>();
  const { stop, ...document } = await startReporter(options, printError);
  const text = `CONTRACT_ADDRESS=${document.address}\nReporting as ${document.reporter}. Press Ctrl-C to stop.`;
  return { exitCode: exitCodes.success, document, text, ongoingWork: stopRequested().then(stop) };
}
