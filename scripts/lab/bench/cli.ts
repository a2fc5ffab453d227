/** The options of `bench`. */
import { statSync } from "node:fs";
import { resolve } from "node:path";
import { type Command, InvalidArgumentError, Option } from "commander";
import { blockTime, listOf } from "../../lib/arguments.ts";
import { newCommand, UsageError } from "../../lib/command.ts";
import { groupOptions, type OptionGroups } from "../../lib/optionGroups.ts";
import { type Workload, workloads } from "./load/etcd/workloads.ts";
import { type RowName, rowNames } from "./production/rows.ts";
import type { ChainCondition } from "./recovery/chain.ts";
import { type Part, parts } from "./scale/plan.ts";
import { type ServiceLoadName, serviceLoadNames } from "./service/loads.ts";

export type BenchOptions = {
  /** Duration of each load. */
  readonly seconds: number;
  /** Seconds of puts before anything is measured. */
  readonly warmUp: number;
  readonly loads: readonly Workload[];
  readonly connections: readonly number[];
  readonly failovers: number;
  /** Clients connect to the nodes over TLS. */
  readonly tls: boolean;
  /** Permissions are enabled, and clients send a token. */
  readonly token: boolean;
  /** The cluster of `start --production`, with the loads behind sidecars that make their keys private. */
  readonly production: boolean;
  readonly vsEtcd: boolean;
  /** The rows that `production` with `vsEtcd` measures. */
  readonly rows: readonly RowName[];
  /** How often each system is measured in each of those rows. */
  readonly rounds: number;
  /** The number of sidecars in the row `sidecars`. */
  readonly sidecars: number;
  /** If set, only the overload test runs, at this multiple of the cluster's capacity. */
  readonly overload: number | null;
  /** If set, only the recovery test runs, with this many leader failures of each kind. */
  readonly recovery: number | null;
  /** The conditions of the chain under which the recovery test also kills the leader. */
  readonly chains: readonly ChainCondition[];
  /** The numbers of members with which the outages run: after the recovery test if that is set, and otherwise alone. */
  readonly outages: readonly number[] | null;
  /** If set, only the test of distant members runs, with each of these round trips in milliseconds. */
  readonly roundTrip: readonly number[] | null;
  /** If set, only the RPC calls are counted, for this many minutes in each state. */
  readonly rpcCalls: number | null;
  /** If set, only anchored calls are measured, with each of these block times in seconds. */
  readonly anchored: readonly number[] | null;
  /** If set, only the starts of commands and clusters are timed, in this many rounds. */
  readonly starts: number | null;
  /** If set, only this program runs, which is etcd's own `benchmark`. */
  readonly etcdTool: string | null;
  /** If set, only these large-store tests run. */
  readonly scale: readonly Part[] | null;
  /** If set, only these loads of a service run. */
  readonly service: readonly ServiceLoadName[] | null;
  /** How many times larger the second cluster of `service` is. With 1 there is none. */
  readonly growth: number;
  /** Multiplies the amounts in the `scale` and `service` tests. */
  readonly size: number;
};

const defaultConnections = [1, 16, 64, 256];
/** Half of the election timeout of both systems. */
const roundTripMsMax = 500;
const comparisonDefaults = { seconds: 2, warmUp: 60 };
const defaultOutageSizes = [3, 5];
const defaultChains: readonly ChainCondition[] = [0.2, 2, 12, "stopped"];

/** @throws UsageError; HelpWanted for `--help` */
export function parseBenchOptions(args: readonly string[]): BenchOptions {
  const parsed = command().parse(args, { from: "user" });
  const options = parsed.opts<BenchOptions>();
  const isGiven = (name: keyof BenchOptions) => parsed.getOptionValueSource(name) === "cli";
  if (options.scale === null && options.service === null && isGiven("size")) {
    throw new UsageError(
      "--size applies only to --scale and --service; add one, or leave --size out",
    );
  }
  if (options.service === null && isGiven("growth")) {
    throw new UsageError(
      "--growth applies only to --service; add --service, or leave --growth out",
    );
  }
  if (options.recovery === null && isGiven("chains")) {
    throw new UsageError(
      "--chains applies only to --recovery; add --recovery, or leave --chains out",
    );
  }
  if (options.recovery === null && options.outages?.length === 0) {
    throw new UsageError(
      "--outages none applies only to --recovery; add --recovery, or leave --outages out",
    );
  }
  if (options.production && options.vsEtcd) return completeComparison(options, isGiven);
  const misplaced = (["rows", "rounds", "sidecars"] as const).find(
    (name) =>
      isGiven(name) && (name !== "rounds" || (options.etcdTool ?? options.service) === null),
  );
  if (misplaced !== undefined) {
    throw new UsageError(
      `--${misplaced} applies only to --production --vs-etcd${misplaced === "rounds" ? ", --service and --etcd-tool" : ""}; add those, or leave --${misplaced} out`,
    );
  }
  if (options.recovery === null) return options;
  return { ...options, outages: options.outages ?? defaultOutageSizes };
}

/** Checks the options of `--production --vs-etcd`, and fills in its defaults. @throws UsageError */
function completeComparison(
  options: BenchOptions,
  isGiven: (name: keyof BenchOptions) => boolean,
): BenchOptions {
  const misplaced = (["loads", "connections"] as const).find(isGiven);
  if (misplaced !== undefined) {
    throw new UsageError(
      `--${misplaced} does not apply to --production --vs-etcd, whose loads are fixed; select them with --rows`,
    );
  }
  if (isGiven("sidecars") && !options.rows.includes("sidecars")) {
    throw new UsageError(
      "--sidecars applies only to the row `sidecars`; add that to --rows, or leave --sidecars out",
    );
  }
  return {
    ...options,
    seconds: isGiven("seconds") ? options.seconds : comparisonDefaults.seconds,
    warmUp: isGiven("warmUp") ? options.warmUp : comparisonDefaults.warmUp,
  };
}

const optionGroups: OptionGroups = {
  Loads: ["--seconds", "--warm-up", "--loads", "--connections", "--failovers"],
  Clusters: ["--vs-etcd", "--production", "--tls", "--token"],
  "With --production --vs-etcd": ["--rows", "--rounds", "--sidecars"],
  "Tests that run alone": [
    "--service",
    "--growth",
    "--recovery",
    "--chains",
    "--outages",
    "--round-trip",
    "--rpc-calls",
    "--anchored",
    "--starts",
    "--etcd-tool",
    "--overload",
    "--scale",
    "--size",
  ],
};

const examples = [
  ["bench --service", "measures a service, beside the same on etcd if that is installed"],
  ["bench --service write,read --growth 1 --warm-up 5", "runs two of its loads, at one size"],
  ["bench --production --vs-etcd", "compares with etcd, with TLS and logins in both"],
  ["bench --vs-etcd --seconds 5", "compares with etcd, which must be installed"],
  ["bench --production", "measures private keys behind sidecars, over attested TLS"],
  [
    "bench --recovery --vs-etcd",
    "measures the downtime after a leader fails, and after ten outages",
  ],
  ["bench --outages 3 --vs-etcd", "measures only those outages, with three members"],
  ["bench --round-trip 0,20,80 --vs-etcd", "measures members that are far apart"],
  ["bench --overload", "sends five times the cluster's capacity"],
  ["bench --scale", "tests large stores, and etcd too if it is installed"],
  ["bench --scale keys,leases --size 0.01", "runs two of those tests at 1% of their size"],
] as const;

export function command(): Command {
  const bench = newCommand({
    name: "bench",
    description:
      "Benchmarks a local three-node cluster through etcd's API or a service: requests, watches, leases and failover.",
    examples,
    exitMeanings: ["the benchmark finished", "it failed"],
  });
  const options = [
    new Option(
      "--seconds <count>",
      `how long each load runs; with --production --vs-etcd the default is ${comparisonDefaults.seconds}`,
    )
      .argParser((text) => wholeNumber(text, 1, 600))
      .default(10),
    new Option(
      "--warm-up <count>",
      `seconds of puts before the first load, while V8 compiles the hot paths; with --service or --production --vs-etcd a limit for each row, by default ${comparisonDefaults.warmUp}`,
    )
      .argParser((text) => wholeNumber(text, 1, 600))
      .default(10),
    new Option("--loads <list>", "which loads to run")
      .argParser(listOf(oneOf(workloads)))
      .default(workloads, workloads.join(",")),
    new Option(
      "--connections <list>",
      "connection counts to measure; each connection has one request in flight",
    )
      .argParser(listOf((each) => wholeNumber(each, 1, 1_024)))
      .default(defaultConnections, defaultConnections.join(",")),
    new Option("--failovers <count>", "how many times to kill the leader")
      .argParser((text) => wholeNumber(text, 0, 100))
      .default(5),
    new Option("--tls", "connect over TLS, with keys that the nodes generate; skips failovers")
      .default(false)
      .conflicts(["failovers", "overload", "recovery"]),
    new Option("--token", "enable permissions and send a token; skips failovers")
      .default(false)
      .conflicts(["failovers", "overload", "recovery"]),
    new Option(
      "--production",
      "measure the cluster of `start --production`, through sidecars with private keys; skips failovers",
    )
      .default(false)
      .conflicts(["tls", "token", "failovers", "overload", "recovery", "roundTrip", "scale"]),
    new Option("--vs-etcd", "also measure an etcd of the same size, in alternating rounds").default(
      false,
    ),
    overloadOption(),
    roundTripOption(),
    rpcCallsOption(),
    anchoredOption(),
    startsOption(),
    etcdToolOption(),
    ...serviceOptions(),
    new Option(
      "--scale [parts]",
      "run only the tests of large stores, many watchers and leases; loads run for 3 seconds",
    )
      .argParser(listOf(oneOf(parts)))
      .preset(parts.join(","))
      .default(null)
      .implies({ seconds: 3 })
      .conflicts(["failovers", "loads", "connections", "tls", "token", "overload", "recovery"]),
    new Option(
      "--size <factor>",
      "multiplies the amounts of --scale and --service, such as keys and watchers",
    )
      .argParser(parseSizeFactor)
      .default(1),
    // This comes after the options that imply --seconds, so that a conflict with them names them.
    new Option(
      "--recovery [times]",
      "run only the recovery test: kill, pause and partition the leader this often, and then run --outages",
    )
      .argParser((text) => wholeNumber(text, 1, 100))
      .preset("5")
      .default(null)
      .conflicts(["failovers", "loads", "connections", "seconds"]),
    new Option(
      "--chains <list>",
      "the block times in seconds, or `stopped`, with which --recovery also kills the leader; `none` skips this",
    )
      .argParser((text, earlier: ReturnType<typeof parseChains>) =>
        text === "none" ? [] : parseChains(text, earlier),
      )
      .default(defaultChains, defaultChains.join(",")),
    outagesOption(),
    ...comparisonOptions(),
  ];
  for (const option of options) bench.addOption(option);
  return groupOptions(bench, optionGroups);
}

const parseChains = listOf(parseChainCondition);

function comparisonOptions(): readonly Option[] {
  return [
    new Option("--rows <list>", `which rows to measure: ${rowNames.join(", ")}`)
      .argParser(listOf(oneOf(rowNames)))
      .default(rowNames, "every row"),
    new Option("--rounds <count>", "how often the systems take turns in each row")
      .argParser((text) => wholeNumber(text, 1, 100))
      .default(5),
    new Option("--sidecars <count>", "how many sidecars the row `sidecars` runs")
      .argParser((text) => wholeNumber(text, 1, 5_000))
      .default(1_000),
  ];
}

function overloadOption(): Option {
  return new Option(
    "--overload [times]",
    "run only the overload test, at this multiple of the capacity",
  )
    .argParser((text) => wholeNumber(text, 2, 20))
    .preset("5")
    .default(null)
    .conflicts(["vsEtcd", "failovers", "loads", "connections", "recovery"]);
}

function outagesOption(): Option {
  const parseSizes = listOf((each) => wholeNumber(each, 3, 9));
  return new Option(
    "--outages [sizes]",
    "run only ten ordinary outages, in the production shape with these numbers of members; `none` makes --recovery skip them",
  )
    .argParser((text, earlier: BenchOptions["outages"]) =>
      text === "none" ? [] : parseSizes(text, earlier),
    )
    .preset(defaultOutageSizes.join(","))
    .default(null)
    .conflicts([
      "failovers",
      "loads",
      "connections",
      "tls",
      "token",
      "production",
      "overload",
      "roundTrip",
      "rpcCalls",
      "scale",
      "seconds",
    ]);
}

/** These do not apply to a test that has its own cluster and its own load. */
const otherLoadOptions = [
  "failovers",
  "loads",
  "connections",
  "tls",
  "token",
  "vsEtcd",
  "overload",
  "recovery",
  "roundTrip",
  "scale",
  "seconds",
];

function rpcCallsOption(): Option {
  return new Option(
    "--rpc-calls [minutes]",
    "only count the RPC calls of five members, idle and without a leader, for this long each; also times a revocation",
  )
    .argParser((text) => wholeNumber(text, 1, 1_440))
    .preset("10")
    .default(null)
    .conflicts(otherLoadOptions);
}

function anchoredOption(): Option {
  return new Option(
    "--anchored [list]",
    "only measure anchored calls behind a sidecar, alone and 100 at once, with these block times in seconds",
  )
    .argParser(listOf(blockTime))
    .preset("0.2,2")
    .default(null)
    .conflicts([...otherLoadOptions, "outages", "rpcCalls", "warmUp"]);
}

function startsOption(): Option {
  return new Option(
    "--starts [rounds]",
    "only time `start`, `status`, `app` and a node's restart, this often; needs etcdctl",
  )
    .argParser((text) => wholeNumber(text, 1, 100))
    .preset("5")
    .default(null)
    .conflicts([...otherLoadOptions, "outages", "rpcCalls", "warmUp", "anchored", "production"]);
}

function etcdToolOption(): Option {
  const others = ["outages", "rpcCalls", "warmUp", "anchored", "production", "starts"];
  return new Option(
    "--etcd-tool <path>",
    "only run etcd's own program `benchmark` against both systems, with and without TLS and logins, for --rounds",
  )
    .argParser(parseProgram)
    .default(null)
    .implies({ vsEtcd: true })
    .conflicts([...otherLoadOptions.filter((name) => name !== "vsEtcd"), ...others]);
}

function serviceOptions(): readonly Option[] {
  const others = ["outages", "rpcCalls", "anchored", "production", "starts", "etcdTool"];
  const unrelated = otherLoadOptions.filter((name) => name !== "vsEtcd" && name !== "seconds");
  return [
    new Option(
      "--service [loads]",
      `only measure a service, in --rounds of 1 second, with these loads: ${serviceLoadNames.join(", ")}`,
    )
      .argParser(listOf(oneOf(serviceLoadNames)))
      .preset(serviceLoadNames.join(","))
      .default(null)
      .implies({ seconds: 1, warmUp: comparisonDefaults.warmUp })
      .conflicts([...unrelated, ...others]),
    new Option(
      "--growth <factor>",
      "--service also measures a cluster with this many times the data; 1 skips it",
    )
      .argParser((text) => wholeNumber(text, 1, 20))
      .default(10),
  ];
}

function parseProgram(path: string): string {
  if (statSync(path, { throwIfNoEntry: false })?.isFile() === true) return resolve(path);
  throw new InvalidArgumentError("Expected the program that etcd's tools/benchmark builds.");
}

function roundTripOption(): Option {
  return new Option(
    "--round-trip <list>",
    `run only the test of distant members, with these round trips of up to ${roundTripMsMax} ms between them; loads run for 3 seconds`,
  )
    .argParser(listOf((each) => wholeNumber(each, 0, roundTripMsMax)))
    .default(null)
    .implies({ seconds: 3 })
    .conflicts([
      "failovers",
      "loads",
      "connections",
      "tls",
      "token",
      "overload",
      "recovery",
      "scale",
    ]);
}

function oneOf<Name extends string>(names: readonly Name[]): (text: string) => Name {
  return (text) => {
    const name = names.find((each) => each === text);
    if (name !== undefined) return name;
    throw new InvalidArgumentError(`Expected one or more of ${names.join(", ")}.`);
  };
}

function parseChainCondition(text: string): ChainCondition {
  if (text === "stopped") return text;
  if (/^[\d.]+$/.test(text)) return blockTime(text);
  throw new InvalidArgumentError(
    "Expected a list such as 0.2,12,stopped, or the single word none.",
  );
}

function parseSizeFactor(text: string): number {
  const value = /^\d*\.?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (value >= 0.001 && value <= 1) return value;
  throw new InvalidArgumentError("Expected a number from 0.001 to 1, such as 0.05.");
}

function wholeNumber(text: string, min: number, max: number): number {
  const value = /^\d{1,4}$/.test(text) ? Number(text) : Number.NaN;
  if (value >= min && value <= max) return value;
  throw new InvalidArgumentError(`Expected whole numbers from ${min} to ${max}.`);
}
