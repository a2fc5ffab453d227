/** The options of `work`. */
import { availableParallelism, totalmem } from "node:os";
import { type Command, InvalidArgumentError, Option } from "commander";
import {
  type ClusterOptions,
  clusterFlags,
  withClusterOptions,
} from "../../../clusterAccess/options.ts";
import { cores, percent, tokenOption, wei, wholeNumber } from "../../../lib/arguments.ts";
import { newCommand } from "../../../lib/command.ts";
import { groupOptions, type OptionGroups } from "../../../lib/optionGroups.ts";
import type { Policy } from "./device/policy.ts";

export type WorkOptions = ClusterOptions & {
  readonly key: string;
  readonly agent?: string;
  readonly walletSecret?: string;
  readonly token?: string;
  readonly docker: boolean;
  readonly wasm: boolean;
  readonly network: boolean;
  readonly shareFailures: boolean;
  readonly shareOutput: boolean;
  readonly cpu: number;
  readonly memory: number;
  readonly gpuModel?: string;
  readonly vram?: number;
  readonly contact?: string;
  readonly minReward?: bigint;
  readonly jobs?: number;
  readonly share?: number;
  readonly whenIdle: boolean;
  readonly busyMax: number;
  readonly batteryMin?: number;
  readonly celsiusMax: number;
  readonly hours?: NonNullable<Policy["hours"]>;
};

const mebibyte = 1_048_576;

const optionGroups: OptionGroups = {
  Jobs: [
    "--docker",
    "--wasm",
    "--network",
    "--min-reward",
    "--jobs",
    "--share-failures",
    "--share-output",
  ],
  Resources: ["--cpu", "--memory", "--share", "--gpu-model", "--vram"],
  "Working only while idle": [
    "--when-idle",
    "--busy-max",
    "--battery-min",
    "--celsius-max",
    "--hours",
  ],
  "The worker's identity": ["--key", "--agent", "--wallet-secret", "--contact", "--token"],
  "Finding the cluster": clusterFlags,
};

export function command(): Command {
  return groupOptions(withIdlePolicyOptions(baseCommand()), optionGroups);
}

function baseCommand(): Command {
  const work = newCommand({
    name: "work",
    description:
      "Makes this machine a worker of a cluster's market: it takes jobs, runs them in isolation, " +
      "submits their results, and collects the rewards at its key's address.",
    notes:
      "After Ctrl-C it finishes the running jobs and takes no more; a second Ctrl-C releases them. A job gets no network " +
      "unless it asks for one. To run as a verified worker in its own CVM, connect through `connect --attest`.",
    examples: [
      ["work --wasm", "works for the local cluster"],
      [
        "work --wasm --when-idle --hours 19-7 --share 50",
        "works at night, with half of this machine",
      ],
      [
        "work --docker --cpu 4 --memory 8g --cluster https://…",
        "runs containers with four cores and 8 GiB",
      ],
      ["work --docker --cluster http://127.0.0.1:2379", "connects through `connect`"],
    ],
    exitMeanings: ["finished or stopped", "failed to start"],
  });
  return withClusterOptions(work)
    .option("--key <file>", "the worker's private key; created if missing", "worker.key")
    .option("--agent <endpoint>", "work as the member with this guest agent, using its wallet")
    .option(
      "--wallet-secret <file>",
      "with --agent: that member's WALLET_SECRET file, if it has one",
    )
    .addOption(tokenOption())
    .option("--docker", "run container jobs", false)
    .option("--wasm", "run WebAssembly jobs", false)
    .option("--network", "give this machine's network access to containers that request it", false)
    .option(
      "--share-failures",
      "send the output of failed paid jobs to their creators, who get it for free",
      false,
    )
    .option(
      "--share-output",
      "publish the output of paid jobs while they run; a creator could read the result and cancel",
      false,
    )
    .addOption(
      new Option("--cpu <cores>", "the CPU cores to offer")
        .argParser(cores)
        .default(Math.max(1, availableParallelism() - 1), "all but one, and at least one"),
    )
    .addOption(
      new Option("--memory <size>", "the memory to offer, such as 8g or 512m")
        .argParser(parseMegabytes)
        .default(halfOfMemory(), "half of this machine's"),
    )
    .option("--gpu-model <name>", "the GPU model to advertise")
    .option("--vram <size>", "the GPU's memory", parseMegabytes)
    .option("--contact <text>", "the operator's contact details")
    .option("--min-reward <coins>", "the minimum reward to accept, such as 0.1", wei)
    .option("--jobs <count>", "exit after this many jobs", (text: string) =>
      wholeNumber(text, 1, 999_999),
    );
}

/** Adds the options for working only while the machine is idle. Each limit implies `--when-idle`. */
function withIdlePolicyOptions(command: Command): Command {
  const whenIdle = { whenIdle: true };
  const limits = [
    new Option("--busy-max <percent>", "pause when other programs use more CPU than this")
      .argParser(percent)
      .default(25),
    new Option("--battery-min <percent>", "also work on battery, down to this charge").argParser(
      percent,
    ),
    new Option("--celsius-max <degrees>", "pause when the hottest sensor exceeds this")
      .argParser((text: string) => wholeNumber(text, 20, 120))
      .default(85),
    new Option(
      "--hours <from-to>",
      "work only during these hours, in local time, such as 19-7",
    ).argParser(parseHours),
  ];
  command.addOption(
    new Option("--share <percent>", "the share of CPU and memory to offer")
      .argParser((text: string) => wholeNumber(text, 1, 100))
      .conflicts(["cpu", "memory"]),
  );
  command.option(
    "--when-idle",
    "work only while this machine is idle; otherwise jobs pause, and are released after five minutes",
    false,
  );
  for (const limit of limits) command.addOption(limit.implies(whenIdle));
  return command;
}

function parseHours(text: string): NonNullable<Policy["hours"]> {
  const [, from = "", to = ""] = /^(\d{1,2})-(\d{1,2})$/.exec(text) ?? [];
  const range = { from: Number(from), to: Number(to) };
  if (from !== "" && range.from < 24 && range.to <= 24 && range.from !== range.to) return range;
  throw new InvalidArgumentError("Expected two hours of the day, such as 19-7.");
}

/** The share of this machine that is offered to jobs. */
export function offeredResources({
  share,
  cpu,
  memory,
}: Pick<WorkOptions, "share" | "cpu" | "memory">) {
  if (share === undefined) return { cpu, memoryMb: memory };
  const fraction = share / 100;
  const memoryMb = Math.floor((totalmem() / mebibyte) * fraction);
  return { cpu: Math.round(availableParallelism() * fraction * 100) / 100, memoryMb };
}

const halfOfMemory = () => Math.floor(totalmem() / mebibyte / 2);

function parseMegabytes(text: string): number {
  const [, digits, unit] = /^(\d+)([mg])b?$/i.exec(text) ?? [];
  if (digits !== undefined) return Number(digits) * (unit?.toLowerCase() === "g" ? 1_024 : 1);
  throw new InvalidArgumentError("Expected a size, such as 8g or 512m.");
}
