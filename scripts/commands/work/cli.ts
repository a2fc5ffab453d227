/** The options of `work`. */
import { availableParallelism, totalmem } from "node:os";
import { type Command, InvalidArgumentError, Option } from "commander";
import { cores, percent, tokenOption, wei, wholeNumber } from "../../lib/arguments.ts";
import { newCommand } from "../../lib/command.ts";
import type { Policy } from "../../operations/worker/device/policy.ts";
import { type ClusterOptions, withClusterOptions } from "../../target/options.ts";

export type Parsed = ClusterOptions & {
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

export function command(): Command {
  return withPolicy(withoutPolicy());
}

function withoutPolicy(): Command {
  const work = newCommand({
    name: "work",
    description:
      "Makes this machine a worker of a cluster's market: it takes jobs, runs them apart from everything else here, " +
      "hands in their results, and has the contract pay what they earned to its key.",
    notes:
      "Ctrl-C takes no more jobs and finishes those at hand; a second one gives them back. A job gets no network " +
      "unless it asks for one. In a CVM of its own, whose quote vouches for it, it speaks by `connect --cert --key`.",
    examples: [
      ["work --wasm", "for the local cluster"],
      [
        "work --wasm --when-idle --hours 19-7 --share 50",
        "at night, with half of a machine that has other uses by day",
      ],
      [
        "work --docker --cpu 4 --memory 8g --cluster https://…",
        "with containers, four cores and 8 GiB",
      ],
      ["work --docker --cluster http://127.0.0.1:2379", "by way of `connect`"],
    ],
    ends: ["it has done what it was to do", "it could not begin"],
  });
  return withClusterOptions(work)
    .option("--key <file>", "its private key, made if there is none", "worker.key")
    .option("--agent <endpoint>", "works as the member whose guest agent this is, by its wallet")
    .option("--wallet-secret <file>", "of that member, where it has WALLET_SECRET")
    .addOption(tokenOption("as `login` prints it, for a cluster with permissions on"))
    .option("--docker", "runs containers", false)
    .option("--wasm", "runs modules of WebAssembly", false)
    .option("--network", "lets containers that ask for it reach what this machine reaches", false)
    .option(
      "--share-failures",
      "sends the output of failed paid jobs to their creators, who then have it for free",
      false,
    )
    .option(
      "--share-output",
      "publishes the output of paid jobs while they run; a creator could read the answer and cancel",
      false,
    )
    .option("--cpu <cores>", "that it lends", cores, Math.max(1, availableParallelism() - 1))
    .addOption(
      new Option("--memory <size>", "that it lends, such as 8g or 512m")
        .argParser(megabytes)
        .default(halfOfMemory(), "half of this machine's"),
    )
    .option("--gpu-model <name>", "that it has")
    .option("--vram <size>", "of the GPU", megabytes)
    .option("--contact <text>", "for people")
    .option("--min-reward <coins>", "such as 0.1: takes no job for less", wei)
    .option("--jobs <count>", "ends after so many", (text: string) =>
      wholeNumber(text, 1, 999_999),
    );
}

/** Each of the limits turns the policy on. */
function withPolicy(command: Command): Command {
  const whenIdle = { whenIdle: true };
  const limits = [
    new Option("--busy-max <percent>", "of its processors that others may use")
      .argParser(percent)
      .default(25),
    new Option(
      "--battery-min <percent>",
      "without mains power as well, down to this charge",
    ).argParser(percent),
    new Option("--celsius-max <degrees>", "of its hottest part")
      .argParser((text: string) => wholeNumber(text, 20, 120))
      .default(85),
    new Option("--hours <from-to>", "of the day, such as 19-7, by its own clock").argParser(hours),
  ];
  command.addOption(
    new Option("--share <percent>", "of processors and memory that it lends")
      .argParser((text: string) => wholeNumber(text, 1, 100))
      .conflicts(["cpu", "memory"]),
  );
  command.option(
    "--when-idle",
    "works only while nobody else needs this machine; jobs rest meanwhile, and go back after five minutes",
    false,
  );
  for (const limit of limits) command.addOption(limit.implies(whenIdle));
  return command;
}

function hours(text: string): NonNullable<Policy["hours"]> {
  const [, from = "", to = ""] = /^(\d{1,2})-(\d{1,2})$/.exec(text) ?? [];
  const range = { from: Number(from), to: Number(to) };
  if (from !== "" && range.from < 24 && range.to <= 24 && range.from !== range.to) return range;
  throw new InvalidArgumentError("Expected two hours of the day, such as 19-7.");
}

/** The part of this machine that is lent to jobs. */
export function lent({ share, cpu, memory }: Pick<Parsed, "share" | "cpu" | "memory">) {
  if (share === undefined) return { cpu, memoryMb: memory };
  const part = share / 100;
  const memoryMb = Math.floor((totalmem() / mebibyte) * part);
  return { cpu: Math.round(availableParallelism() * part * 100) / 100, memoryMb };
}

const halfOfMemory = () => Math.floor(totalmem() / mebibyte / 2);

function megabytes(text: string): number {
  const [, digits, unit] = /^(\d+)([mg])b?$/i.exec(text) ?? [];
  if (digits !== undefined) return Number(digits) * (unit?.toLowerCase() === "g" ? 1_024 : 1);
  throw new InvalidArgumentError("Expected a size, such as 8g or 512m.");
}
