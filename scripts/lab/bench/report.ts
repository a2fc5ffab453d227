/** Formats the benchmark results as human-readable tables. */

import { columns } from "../../lib/columns.ts";
import { percentile } from "../../lib/percentile.ts";
import type { Measurement } from "./throughput.ts";

export type Failovers = { readonly subject: string; readonly milliseconds: readonly number[] };
export type MemberUsage = {
  readonly subject: string;
  readonly member: string;
  /** Percent of one core. */
  readonly idleCpuPercent: number;
  readonly idleMiB: number;
  readonly loadedMiB: number;
};

export type Figures = {
  readonly measurements: readonly Measurement[];
  readonly failovers: readonly Failovers[];
  readonly members: readonly MemberUsage[];
};

const productionShape = [
  "production shape: attested TLS, permissions, three RPC providers, and private keys",
  "All calls pass through two sidecars, which spread the connections over the members.",
  "",
];

/** The first system in the measurements is the one that is compared with the other systems. */
export function formatReport(
  { measurements, failovers, members }: Figures,
  { production = false }: { readonly production?: boolean } = {},
): string {
  const headings = ["", "conn.", "subject", "req/s", "p50 ms", "p99 ms", "failed"];
  return [
    ...(production ? productionShape : []),
    "load",
    ...columns([
      [...headings, "CPU µs: leader", "all", ...(production ? ["sidecars"] : [])],
      ...measurements.map(toRow),
    ]),
    "CPU µs: CPU time per request, or per event delivered to a watcher",
    "lease: how late a lease expires, with puts running on this many connections",
    `status, increment: GET /status and POST /increment${production ? "" : " at the leader"}, over HTTP/1.1`,
    ...formatComparison(measurements),
    "",
    "failover: kill -9 of the leader to the next acknowledged write, ms",
    ...columns([["subject", "median", "worst", "all"], ...failovers.map(toFailoverRow)]),
    "",
    "members: CPU usage while idle, in percent of one core, resident memory in MiB",
    ...columns([
      ["subject", "member", "idle CPU %", "idle", "loaded"],
      ...members.map((row) => [
        row.subject,
        row.member,
        formatNumber(row.idleCpuPercent, 1),
        formatNumber(row.idleMiB),
        formatNumber(row.loadedMiB),
      ]),
    ]),
  ].join("\n");
}

function toRow(measurement: Measurement): readonly string[] {
  const { workload, connections, subject, perSecond, latencyMs, failed } = measurement;
  const { sidecars } = measurement.cpuMicros;
  return [
    workload,
    String(connections),
    subject,
    formatNumber(perSecond),
    formatNumber(latencyMs.p50, 2),
    formatNumber(latencyMs.p99, 2),
    String(failed),
    formatNumber(measurement.cpuMicros.leader),
    formatNumber(measurement.cpuMicros.all),
    ...(sidecars === undefined ? [] : [formatNumber(sidecars)]),
  ];
}

function formatComparison(measurements: readonly Measurement[]): readonly string[] {
  const ours = measurements.filter(({ subject }) => subject === measurements[0]?.subject);
  const rows = ours.flatMap((our) => {
    const their = measurements.find(
      ({ subject, workload, connections }) =>
        subject !== our.subject && workload === our.workload && connections === our.connections,
    );
    if (their === undefined) return [];
    const ratio = (our: number, their: number) => `${formatNumber(our / their, 2)}×`;
    return [
      [
        our.workload,
        String(our.connections),
        ratio(our.perSecond, their.perSecond),
        ratio(our.latencyMs.p50, their.latencyMs.p50),
        ratio(our.latencyMs.p99, their.latencyMs.p99),
        ratio(our.cpuMicros.all, their.cpuMicros.all),
      ],
    ];
  });
  if (rows.length === 0) return [];
  const title = `${ours[0]?.subject} relative to the other system`;
  return ["", title, ...columns([["", "conn.", "req/s", "p50", "p99", "CPU"], ...rows])];
}

function toFailoverRow({ subject, milliseconds }: Failovers): readonly string[] {
  const ascending = [...milliseconds].sort((a, b) => a - b);
  return [
    subject,
    formatNumber(percentile(ascending, 0.5)),
    formatNumber(ascending.at(-1) ?? Number.NaN),
    milliseconds.map((each) => formatNumber(each)).join(" "),
  ];
}

function formatNumber(value: number, digits = 0): string {
  return Number.isFinite(value) ? value.toFixed(digits) : "-";
}
