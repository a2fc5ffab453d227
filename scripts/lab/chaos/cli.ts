/** The options of `chaos`. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { basePortMax } from "../../clusterAccess/ports.ts";
import { listOf, wholeNumber } from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import { unsupportedInContainers } from "../clusterUnderTest.ts";
import { allFaults } from "./faults/all.ts";
import type { Fault } from "./faults/fault.ts";

export type ChaosOptions = {
  /** Run the nodes in containers instead of processes. */
  readonly docker: boolean;
  /** Gives the cluster the shape of `start --production`, and runs the clients behind sidecars. */
  readonly production: boolean;
  readonly nodes: number;
  readonly clients: number;
  readonly seconds: number;
  readonly seed: number;
  readonly faults: readonly Fault[];
  readonly each: boolean;
  /** Milliseconds between a client's operations, on average. */
  readonly pause: number;
  readonly out: string;
  /** `undefined`: find a free block of ports. */
  readonly basePort?: number;
  readonly keepDisks: boolean;
  /** Prints the schedule and starts nothing. */
  readonly dryRun: boolean;
};

const toleratedFaults = allFaults.filter(({ isBeyondFaultModel: beyond }) => beyond !== true);
const seedMax = 2 ** 32 - 1;

/** @throws UsageError; HelpWanted for `--help` */
export function parseChaosOptions(args: readonly string[]): ChaosOptions {
  const parsed = command().parse(args, { from: "user" });
  const { beyond, ...options } = parsed.opts<ChaosOptions & { readonly beyond: boolean }>();
  const untoleratedFaults = beyond
    ? allFaults.filter((fault) => fault.isBeyondFaultModel === true)
    : [];
  return { ...options, faults: [...new Set([...options.faults, ...untoleratedFaults])] };
}

export function command(): Command {
  const chaos = newCommand({
    name: "chaos",
    description:
      "Injects every fault that a cluster should survive, and checks that clients saw consistent data.",
    notes: `Faults:\n${formatFaultList()}\n\nExit code 3: no violation, but not everything could be checked.`,
    examples: [
      ["chaos", "three nodes, one minute, a time-based seed"],
      ["chaos --nodes 5 --seconds 300", "five nodes, five minutes"],
      ["chaos --seed 42", "repeats the schedule of seed 42"],
      ["chaos --seed 42 --dry-run", "prints that schedule"],
      ["chaos --faults isolate,bridge", "injects only these faults"],
      ["chaos --each", "injects each fault once"],
      ["chaos --production", "with TLS, permissions, three RPC providers and sidecars"],
      ["chaos --docker", "uses containers; needs Docker Engine 25 and Compose 2.24"],
    ],
    exitMeanings: ["all checks passed", "a violation was found, or the cluster did not start"],
  });
  const options = [
    new Option("--docker", "run the nodes as containers instead of processes").default(false),
    new Option(
      "--production",
      "test the cluster of `start --production`, with clients behind sidecars that make their keys private",
    )
      .default(false)
      .conflicts("docker"),
    new Option("--nodes <count>", "members of the cluster, 3 to 9")
      .argParser((text) => wholeNumber(text, 3, 9))
      .default(3),
    new Option("--clients <count>", "concurrent clients")
      .argParser((text) => wholeNumber(text, 1, 256))
      .default(8),
    new Option("--seconds <count>", "how long clients and faults run")
      .argParser((text) => wholeNumber(text, 5, 86_400))
      .default(60),
    new Option("--seed <number>", "the random seed for the schedule and the clients' operations")
      .argParser(parseSeed)
      .default(Date.now() % (seedMax + 1), "the current time"),
    new Option("--faults <names>", "the faults to inject, separated by commas")
      .argParser(listOf(parseFault))
      .default(toleratedFaults, "all but those beyond the fault model"),
    new Option("--beyond", "also inject faults beyond the fault model; expect data loss").default(
      false,
    ),
    new Option("--each", "inject each fault once, briefly; ignores --seconds").default(false),
    new Option("--pause <ms>", "the average pause between a client's operations")
      .argParser((text) => wholeNumber(text, 0, 10_000))
      .default(20),
    new Option("--out <dir>", "where to create each run's folder").default(".chaos"),
    new Option(
      "--base-port <port>",
      "node1's port; the others count up from it (default: any free ports)",
    ).argParser((text) => wholeNumber(text, 1_024, basePortMax)),
    new Option("--keep-disks", "keep the nodes' disks even if all checks pass").default(false),
    new Option("--dry-run", "print the schedule without starting anything").default(false),
  ];
  for (const option of options) chaos.addOption(option);
  return chaos;
}

function parseSeed(text: string): number {
  const value = /^\d{1,10}$/.test(text) ? Number(text) : Number.NaN;
  if (value <= seedMax) return value;
  throw new InvalidArgumentError(`Expected a whole number from 0 to ${seedMax}.`);
}

function parseFault(name: string): Fault {
  const fault = allFaults.find((each) => each.name === name);
  if (fault !== undefined) return fault;
  const names = allFaults.map((each) => each.name).join(", ");
  throw new InvalidArgumentError(`There is no fault "${name}"; expected one or more of ${names}.`);
}

function formatFaultList(): string {
  return allFaults
    .map(({ name, description, isBeyondFaultModel: beyond, needs }) => {
      const remark = beyond === true ? " (beyond the fault model)" : "";
      const limit = describeLimit(needs);
      return `  ${name.padEnd(16)} ${description}${remark}${limit}`;
    })
    .join("\n");
}

function describeLimit(needs: Fault["needs"]): string {
  if (needs.includes("production")) return " (only with --production)";
  const needsProcesses = needs.some((capability) => unsupportedInContainers.has(capability));
  return needsProcesses ? " (not with --docker)" : "";
}
