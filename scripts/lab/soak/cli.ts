/** The options of `soak`. */
import { resolve } from "node:path";
import { type Command, InvalidArgumentError, Option } from "commander";
import { nodeCountMax } from "../../clusterAccess/ports.ts";
import { wholeNumber } from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";

export type SoakOptions = {
  readonly hours: number;
  readonly nodes: number;
  readonly clients: number;
  /** The sampling interval, in seconds. */
  readonly sampleEvery: number;
  /** Minutes between restarts, which go through the nodes in turn. null disables restarts. */
  readonly restarts: number | null;
  readonly out: string;
  readonly basePort?: number;
};

/** @throws UsageError; HelpWanted for `--help` */
export function parseSoakOptions(args: readonly string[]): SoakOptions {
  return command().parse(args, { from: "user" }).opts<SoakOptions>();
}

export function command(): Command {
  const timestamp = new Date().toISOString().replaceAll(":", "-");
  const soak = newCommand({
    name: "soak",
    description:
      "Runs a cluster under a steady load and looks for leaks. Ctrl-C ends the run early.",
    examples: [
      ["soak --hours 24", "runs for a day"],
      ["soak --restarts 10", "runs for an hour, restarting the next node every 10 minutes"],
    ],
    exitMeanings: ["all checks passed", "a leak, a lost write or a failure"],
  });
  const options = [
    new Option("--hours <hours>", "how long to run, such as 0.5 or 24")
      .argParser((text) => parsePositive(text, 10_000))
      .default(1),
    new Option("--nodes <count>", `members, 1 to ${nodeCountMax}`)
      .argParser((text) => wholeNumber(text, 1, nodeCountMax))
      .default(3),
    new Option(
      "--clients <count>",
      "concurrent clients; each writes about 20 times a second and reads occasionally",
    )
      .argParser((text) => wholeNumber(text, 1, 256))
      .default(8),
    new Option("--sample-every <seconds>", "how often every node is sampled")
      .argParser((text) => parsePositive(text, 3_600))
      .default(10),
    new Option("--restarts [minutes]", "restart one node after another, at this interval")
      .argParser((text) => parsePositive(text, 10_000))
      .preset("10")
      .default(null),
    new Option("--base-port <port>", "node1's port (default: any free ports)").argParser((text) =>
      wholeNumber(text, 1_024, 65_000),
    ),
    new Option("--out <dir>", "the folder for the samples").default(
      resolve(".soak", timestamp),
      "a new one in .soak",
    ),
  ];
  for (const option of options) soak.addOption(option);
  return soak;
}

function parsePositive(text: string, max: number): number {
  const value = /^\d{1,5}(?:\.\d{1,6})?$/.test(text) ? Number(text) : Number.NaN;
  if (value > 0 && value <= max) return value;
  throw new InvalidArgumentError(`Expected a number above 0, up to ${max}.`);
}
