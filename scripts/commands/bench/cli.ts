/** The options of `bench`. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { type Workload, workloads } from "../../lab/bench/load/etcd/workloads.ts";
import { type Part, parts } from "../../lab/bench/scale/plan.ts";
import { newCommand, UsageError } from "../../lib/command.ts";

export type BenchOptions = {
  /** Duration of each load. */
  readonly seconds: number;
  /** Seconds of puts before anything is measured. */
  readonly warmUp: number;
  readonly loads: readonly Workload[];
  readonly connections: readonly number[];
  readonly failovers: number;
  /** Clients speak TLS with the nodes. */
  readonly tls: boolean;
  /** Permissions are enabled, and clients send a token. */
  readonly token: boolean;
  readonly vsEtcd: boolean;
  /** Offers the cluster this many times its capacity, instead of all else; null: not at all. */
  readonly overload: number | null;
  /** Loses the leader this often in each way, instead of all else; null: not at all. */
  readonly recovery: number | null;
  /** Measures these parts with a large store, instead of all else; null: not at all. */
  readonly scale: readonly Part[] | null;
  /** The factor for all sizes of `scale`. */
  readonly size: number;
};

const defaultConnections = [1, 16, 64, 256];

/** @throws UsageError; HelpWanted for `--help` */
export function parseBenchOptions(args: readonly string[]): BenchOptions {
  const parsed = command().parse(args, { from: "user" });
  const options = parsed.opts<BenchOptions>();
  if (options.scale === null && parsed.getOptionValueSource("size") === "cli") {
    throw new UsageError("--size applies only to --scale; add --scale, or leave --size out");
  }
  return options;
}

export function command(): Command {
  const bench = newCommand({
    name: "bench",
    description:
      "Measures a cluster of three on this machine by etcd's API: calls, watches, leases, failover.",
    examples: [
      ["bench --vs-etcd --seconds 5", "in turns with etcd, which must be installed"],
      ["bench --recovery --vs-etcd", "how long a lost leader is missed"],
      ["bench --overload", "five times what it can do"],
      ["bench --scale", "large stores, beside etcd if it is installed"],
      ["bench --scale keys,leases --size 0.01", "two parts, at a hundredth of their size"],
    ],
    ends: ["measured", "something failed"],
  });
  const options = [
    new Option("--seconds <count>", "how long each load runs")
      .argParser((text) => wholeNumber(text, 1, 600))
      .default(10),
    new Option(
      "--warm-up <count>",
      "seconds of puts before the first load: until V8 has compiled what runs often, a put costs twice as much",
    )
      .argParser((text) => wholeNumber(text, 1, 600))
      .default(10),
    new Option("--loads <list>", "which loads to run")
      .argParser((text) => text.split(",").map(workloadNamed))
      .default(workloads, workloads.join(",")),
    new Option(
      "--connections <list>",
      "numbers of connections to measure with, each with one call at a time",
    )
      .argParser((text) => text.split(",").map((each) => wholeNumber(each, 1, 1_024)))
      .default(defaultConnections, defaultConnections.join(",")),
    new Option("--failovers <count>", "how often to kill the leader")
      .argParser((text) => wholeNumber(text, 0, 100))
      .default(5),
    new Option("--tls", "clients speak TLS, by keys that the nodes made; no failovers")
      .default(false)
      .conflicts(["failovers", "overload", "recovery"]),
    new Option("--token", "permissions are enabled, and clients send a token; no failovers")
      .default(false)
      .conflicts(["failovers", "overload", "recovery"]),
    new Option("--vs-etcd", "the same on three members of etcd, in turns, three rounds").default(
      false,
    ),
    new Option("--overload [times]", "instead: offer several times what the cluster can do")
      .argParser((text) => wholeNumber(text, 2, 20))
      .preset("5")
      .default(null)
      .conflicts(["vsEtcd", "failovers", "loads", "connections", "recovery"]),
    new Option("--recovery [times]", "instead: lose the leader so often by kill, pause, partition")
      .argParser((text) => wholeNumber(text, 1, 100))
      .preset("5")
      .default(null)
      .conflicts(["failovers", "loads", "connections", "seconds"]),
    new Option(
      "--scale [parts]",
      "instead: large stores, many watchers and leases; loads run for 3 seconds",
    )
      .argParser((text) => [...new Set(text.split(",").map(partNamed))])
      .preset(parts.join(","))
      .default(null)
      .implies({ seconds: 3 })
      .conflicts(["failovers", "loads", "connections", "tls", "token", "overload", "recovery"]),
    new Option("--size <factor>", "multiplies the numbers of keys, watchers and leases of --scale")
      .argParser(sizeFactor)
      .default(1),
  ];
  for (const option of options) bench.addOption(option);
  return bench;
}

function workloadNamed(name: string): Workload {
  const workload = workloads.find((each) => each === name);
  if (workload !== undefined) return workload;
  throw new InvalidArgumentError(`Expected some of ${workloads.join(", ")}.`);
}

function partNamed(name: string): Part {
  const part = parts.find((each) => each === name);
  if (part !== undefined) return part;
  throw new InvalidArgumentError(`Expected some of ${parts.join(", ")}.`);
}

function sizeFactor(text: string): number {
  const value = /^\d*\.?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (value >= 0.001 && value <= 1) return value;
  throw new InvalidArgumentError("Expected a number from 0.001 to 1, such as 0.05.");
}

function wholeNumber(text: string, min: number, max: number): number {
  const value = /^\d{1,4}$/.test(text) ? Number(text) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw new InvalidArgumentError(`Expected whole numbers from ${min} to ${max}.`);
}
