/** Turns the rounds of `--production --vs-etcd` into the table that the command prints and the manual shows. */
import { columns } from "../../../lib/columns.ts";
import type { SidecarFigures, SidecarPhase } from "../sidecars/measure.ts";
import { formatSidecars } from "../sidecars/report.ts";
import type { ToolRow } from "./etcdTool.ts";
import type { LoadFigures, Round } from "./measure.ts";
import { hasLargeValues, loadRows } from "./rows.ts";
import type { Comparison } from "./run.ts";
import type { Pair } from "./systems.ts";

type Cells = readonly string[];
type Summarize = (values: readonly number[]) => number;

export function formatComparison(comparison: Comparison): string {
  const { loads, sidecars } = comparison;
  const costsHead = ["row", "system", "members", "of that, leader", "proxy", "generator", "relay"];
  return [
    "production shape: TLS for clients and between members, and a login, in both systems",
    ...columns(tabulateComparison(comparison)),
    "CPU: all members together, and the sidecar or etcd's grpc-proxy; spread: the lowest and highest ratio of a round",
    "ratio: dstack-cluster divided by etcd; above 1 is better for a rate, and below 1 for CPU and memory",
    ...(loads.length === 0
      ? []
      : [
          "",
          "CPU µs per call or event, by process",
          ...columns([costsHead, ...loads.flatMap(tabulateCosts)]),
          "generator: the process that sends the load; relay: this command, which also delays the members' traffic",
        ]),
    ...(sidecars ? ["", formatSidecars(sidecars)] : []),
    ...listWarnings(comparison).map((warning) => `warning: ${warning}`),
  ].join("\n");
}

/** The first row is the head. */
export function tabulateComparison({ idle, loads, sidecars }: Comparison): readonly Cells[] {
  return [
    ["load", "figure", "dstack-cluster", "etcd", "ratio", "spread"],
    ...loads.flatMap(tabulateLoad),
    // A median would leave out the work that members do only once a minute.
    ...(idle ? [["an idle cluster", "CPU, % of a core", ...compare(idle, mean, 1)]] : []),
    ...(sidecars ? tabulateSidecars(sidecars) : []),
  ];
}

/** Lists the reasons to distrust a figure, or why it is missing. */
export function listWarnings({ loads, failures }: Comparison): readonly string[] {
  const warnings = failures.map(({ row, error }) => `${row} failed: ${error}`);
  for (const load of loads) {
    if (!load.isWarm) warnings.push(`${load.row}: the warm-up was cut short; raise --warm-up`);
    for (const [name, rounds] of listSystems(load)) {
      const failed = sum(rounds.map((round) => round.failed));
      if (failed > 0) warnings.push(`${load.row}: ${name} failed ${failed} of its calls`);
      if (rounds.some((round) => round.hasLeaderChanged))
        warnings.push(`${load.row}: the leader of ${name} changed`);
    }
  }
  return warnings;
}

/** The first row is the head. */
export function tabulateEtcdTool(rows: readonly ToolRow[]): readonly Cells[] {
  return [
    ["load", "TLS and logins", "dstack-cluster", "etcd", "ratio", "spread"],
    ...rows.map((row) => [row.label, row.isSecured ? "yes" : "no", ...compare(row, median)]),
  ];
}

function tabulateLoad({ row, ours, etcd }: LoadFigures): readonly Cells[] {
  const select = (read: (round: Round) => number) => ({
    ours: ours.map(read),
    etcd: etcd.map(read),
  });
  const rates = select(({ perSecond }) => perSecond);
  const costs = select(({ cpuMicros }) => cpuMicros.members + cpuMicros.proxy);
  const peaks = select(({ peakMiB }) => peakMiB);
  const memory = [
    "",
    "a member's peak memory, MiB",
    ...compare(peaks, (values) => Math.max(...values)),
  ];
  return [
    [loadRows[row].label, "per second", ...compare(rates, median)],
    ["", "CPU, µs each", ...compare(costs, median)],
    ...(hasLargeValues(loadRows[row]) ? [memory] : []),
  ];
}

function tabulateSidecars({
  count,
  start,
  idle,
  reconnect,
  restart,
}: SidecarFigures): readonly Cells[] {
  const formatSeconds = ({ durationMs }: SidecarPhase) => formatNumber(durationMs / 1_000, 1);
  const formatTotal = (field: "elections" | "lostLeases") =>
    formatNumber(sum([start, idle, reconnect, restart].map((phase) => phase[field])));
  const label = `${formatNumber(count)} sidecars, each with a lease and a watch`;
  return [
    [
      label,
      "the leader's CPU while they idle, % of a core",
      formatNumber(100 * idle.leaderCoreShare, 1),
    ],
    ["", "starting together, s", formatSeconds(start)],
    [
      "",
      "reconnecting after a follower is killed, s",
      reconnect.lostConnections === 0 ? "-" : formatSeconds(reconnect),
    ],
    ["", "elections", formatTotal("elections")],
    ["", "lost leases", formatTotal("lostLeases")],
  ].map((cells) => [...cells, "", "", ""]);
}

function tabulateCosts(load: LoadFigures): readonly Cells[] {
  const processes = ["members", "leader", "proxy", "generator", "relay"] as const;
  return listSystems(load).map(([name, rounds]) => [
    load.row,
    name,
    ...processes.map((each) =>
      formatNumber(median(rounds.map(({ cpuMicros }) => cpuMicros[each]))),
    ),
  ]);
}

function listSystems({ ours, etcd }: LoadFigures): readonly [string, readonly Round[]][] {
  return [
    ["dstack-cluster", ours],
    ["etcd", etcd],
  ];
}

/** @returns both figures, their ratio, and its spread over the rounds */
export function compare(
  { ours, etcd }: Pair<readonly number[]>,
  summarize: Summarize,
  digits = 0,
): Cells {
  const ratios = ours.map((value, round) => value / (etcd[round] ?? Number.NaN));
  return [
    formatNumber(summarize(ours), digits),
    formatNumber(summarize(etcd), digits),
    formatNumber(summarize(ours) / summarize(etcd), 2),
    `${formatNumber(Math.min(...ratios), 2)} to ${formatNumber(Math.max(...ratios), 2)}`,
  ];
}

export function median(values: readonly number[]): number {
  const middle = (values.length - 1) / 2;
  return mean(values.toSorted((a, b) => a - b).slice(Math.floor(middle), Math.ceil(middle) + 1));
}

function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

export function formatNumber(value: number, digits = 0): string {
  if (!Number.isFinite(value)) return "-";
  return value.toLocaleString("en-US", {
    minimumFractionDigits: digits,
    maximumFractionDigits: digits,
  });
}
