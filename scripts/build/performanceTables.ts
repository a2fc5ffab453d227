/**
 * Generates the tables of the page on performance and gas. The figures come from the `bench` reports in
 * docs/benchmarks, and from the gas that the contracts' tests measured.
 */
import type { AnchoredRow } from "../lab/bench/anchored/measure.ts";
import { tabulateAnchored } from "../lab/bench/anchored/report.ts";
import { type OutageFigures, tabulateOutages } from "../lab/bench/outages/report.ts";
import { outages } from "../lab/bench/outages/schedule.ts";
import type { ToolRow } from "../lab/bench/production/etcdTool.ts";
import {
  listWarnings,
  tabulateComparison,
  tabulateEtcdTool,
} from "../lab/bench/production/report.ts";
import { rowNames } from "../lab/bench/production/rows.ts";
import type { Comparison } from "../lab/bench/production/run.ts";
import type { RoundTripMeasurement } from "../lab/bench/roundTrip/measure.ts";
import { describeFigure, isLatency, readFigure } from "../lab/bench/roundTrip/report.ts";
import { listServiceWarnings, tabulateService } from "../lab/bench/service/report.ts";
import type { ServiceFigures } from "../lab/bench/service/run.ts";
import type { StartTimes } from "../lab/bench/starts/measure.ts";
import { tabulateStarts } from "../lab/bench/starts/report.ts";
import { type Pages, readText } from "./manual/files.ts";
import { fillSections, formatTable, type Table } from "./manual/markdown.ts";

/** The fields that every report has. */
type ReportHead = {
  readonly release: string;
  /** The version of Node.js, such as v26.15.1. */
  readonly node: string;
  readonly etcdVersion: string | null;
  readonly machine: { readonly cores: number; readonly cpu: string };
};

type Sections = Readonly<Record<string, Table | string>>;

type FaultResult = {
  readonly fault: string;
  readonly subject: string;
  readonly recoveries: readonly { readonly unavailableMs: number; readonly wholeMs: number }[];
};

type RecoveryReport = {
  readonly measured: readonly FaultResult[];
  readonly chains: readonly FaultResult[];
};

type ScaleRow = {
  readonly part: string;
  readonly label: string;
  readonly digits: number;
  readonly ours: number;
  readonly etcd: number | null;
  readonly isEtcdEstimated: boolean;
  readonly ratio: number | null;
};

export function generatePerformancePages(): Pages {
  return new Map([
    fillPage("docs/reference/performance.md", {
      ...addOrigins(createPerformanceSections()),
      "membership-gas": membershipGasTable(),
      "other-gas": otherGasTable(),
    }),
  ]);
}

/** Each section has the name of its report. */
function createPerformanceSections(): Sections {
  return {
    service: serviceSection(readReport<{ service: ServiceFigures }>("service").service),
    production: productionSection(readReport<{ production: Comparison }>("production").production),
    "etcd-tool": tabulateEtcdTool(readReport<{ etcdTool: ToolRow[] }>("etcd-tool").etcdTool),
    "round-trips": roundTripsTable(),
    recovery: recoveryTable(readReport<{ recovery: RecoveryReport }>("recovery").recovery),
    outages: outagesTable(),
    anchored: tabulateAnchored(readReport<{ anchored: AnchoredRow[] }>("anchored").anchored),
    starts: tabulateStarts(readReport<{ starts: StartTimes[] }>("starts").starts),
    scale: scaleTable(),
  };
}

/** Says below each table which programs and machine it has measured. */
function addOrigins(sections: Sections): Sections {
  const entries = Object.entries(sections).map(([name, content]) => {
    const { release, node, etcdVersion, machine } = readReport<ReportHead>(name);
    const baseline = etcdVersion === null ? "" : ` and etcd ${etcdVersion}`;
    const origin = `Release ${release}${baseline}, on ${machine.cores} cores (${machine.cpu}), with Node.js ${node.slice(1)}.`;
    return [name, `${formatSection(content)}\n\n${origin}`];
  });
  return Object.fromEntries(entries);
}

function formatSection(content: Table | string): string {
  return typeof content === "string" ? content : formatTable(content);
}

function fillPage(path: string, contents: Sections): [string, string] {
  const sections = Object.entries(contents).map(([name, each]) => [name, formatSection(each)]);
  return [path, fillSections(readText(path), Object.fromEntries(sections))];
}

/** The table, and the warnings of its run. @throws Error unless that run measured every row */
export function productionSection(comparison: Comparison): string {
  const { idle, loads, sidecars } = comparison;
  const measured = [idle && "idle", sidecars && "sidecars", ...loads.map(({ row }) => row)];
  const missing = rowNames.filter((row) => !measured.includes(row));
  if (missing.length > 0) {
    throw new Error(
      `production.json lacks the rows ${missing.join(", ")}. Use the report of a whole run.`,
    );
  }
  return formatRun([tabulateComparison(comparison)], listWarnings(comparison));
}

function serviceSection(figures: ServiceFigures): string {
  const run = formatRun(tabulateService(figures), listServiceWarnings(figures));
  return `${run}\n\nThe service's table had ${formatNumber(figures.rows)} small rows.`;
}

function formatRun(tables: readonly Table[], warnings: readonly string[]): string {
  const sentences = warnings.map((warning) => `The run warned of ${warning}.`);
  return [...tables.map(formatTable), ...sentences].join("\n\n");
}

function roundTripsTable(): Table {
  const { roundTrips } = readReport<{ roundTrips: readonly RoundTripMeasurement[] }>("round-trips");
  // Large puts are in the table of the production shape.
  const small = roundTrips.filter(({ workload }) => workload !== "large-put");
  const byLoad = Map.groupBy(small, ({ roundTripMs, workload }) => roundTripMs + workload);
  const rows = [...byLoad.values()].map(([ours, etcd]) => {
    if (ours === undefined || etcd === undefined)
      throw new Error("round-trips.json has no figures for etcd. Run bench with --vs-etcd.");
    return [
      `${ours.roundTripMs} ms`,
      describeFigure(ours),
      ...[ours, etcd].map((each) => formatNumber(readFigure(each), isLatency(each) ? 1 : 0)),
      formatNumber(readFigure(ours) / readFigure(etcd), 2),
    ];
  });
  return [["round trip", "figure", "dstack-cluster", "etcd", "ratio"], ...rows];
}

export function recoveryTable({ measured, chains }: RecoveryReport): Table {
  const rows = [...measured, ...chains].map(({ fault, subject, recoveries }) => {
    const unavailable = recoveries.map(({ unavailableMs }) => unavailableMs);
    const figures = [
      Math.min(...unavailable),
      median(unavailable),
      Math.max(...unavailable),
      median(recoveries.map(({ wholeMs }) => wholeMs)),
    ];
    return [fault, subject, ...figures.map((figure) => formatNumber(figure))];
  });
  const head = [
    "fault",
    "system",
    "unavailable, ms: min",
    "median",
    "max",
    "recovered, ms: median",
  ];
  return [head, ...rows];
}

function outagesTable(): Table {
  const { measured } = readReport<{ outages: OutageFigures }>("outages").outages;
  const reasons = new Map(outages.map(({ name, reasonToWait }) => [name, reasonToWait]));
  const [head = [], ...rows] = tabulateOutages(measured);
  return [
    [...head, "why it waits"],
    ...rows.map((row) => [...row, reasons.get(row[0] ?? "") ?? ""]),
  ];
}

function scaleTable(): Table {
  const rows = readScaleRows().map((row) => {
    const estimateMark = row.isEtcdEstimated ? "~" : "";
    return [
      `\`${row.part}\``,
      row.label,
      formatNumber(row.ours, row.digits),
      estimateMark + formatNumber(row.etcd ?? Number.NaN, row.digits),
      estimateMark + formatNumber(row.ratio ?? Number.NaN, 2),
    ];
  });
  return [["part", "figure", "dstack-cluster", "etcd", "ratio"], ...rows];
}

function readScaleRows(): readonly ScaleRow[] {
  return readReport<{ scale: { rows: readonly ScaleRow[] } }>("scale").scale.rows;
}

/** In the snapshot, calls of the membership contract have names such as "admit, n = 3". */
const membersSuffix = /, n = \d+$/;

function membershipGasTable(): Table {
  const gas = readGas();
  const sizes = [3, 7, 21, 100];
  const names = Object.keys(gas).filter((name) => membersSuffix.test(name));
  const calls = new Set(names.map((name) => name.replace(membersSuffix, "")));
  const rows = [...calls].map((call) => [
    call.replace(/^\w+/, "`$&`"),
    ...sizes.map((size) => formatNumber(Number(gas[`${call}, n = ${size}`]))),
  ]);
  return [["call", ...sizes.map((size) => `${size} members`)], ...rows];
}

/** Table labels for the remaining contract calls, keyed by their names in the gas snapshot. */
const otherCalls: Readonly<Record<string, string>> = {
  createJob: "`JobBook`: `createJob`",
  "settle, 3 signers": "`JobBook`: `settle`, with three signers",
  "settle, 3 signers, with a fee for stakes": "`JobBook`: `settle`, when stakers get a fee",
  claim: "`JobBook`: `claim`",
  deploy: "`DeploymentBook`: `deploy`, with a short specification",
  setReplicas: "`DeploymentBook`: `setReplicas`",
  "remove a deployment": "`DeploymentBook`: `remove`",
  "stake, the first time": "governance: stake for the first time",
  "propose one action": "governance: propose one action",
  "vote on a proposal": "governance: vote, in the most expensive case",
  "claim a reward for a stake": "governance: claim a reward",
  "unstake, with what has cooled down":
    "governance: unstake, and withdraw tokens after the cool-down",
};

function otherGasTable(): Table {
  const gas = readGas();
  const unknown = Object.keys(gas).find((name) => !membersSuffix.test(name) && !otherCalls[name]);
  if (unknown !== undefined) {
    throw new Error(`The call "${unknown}" in gas.json has no label. Add one to otherCalls.`);
  }
  const rows = Object.entries(otherCalls).map(([name, label]) => [
    label,
    formatNumber(Number(gas[name])),
  ]);
  return [["call", "gas"], ...rows];
}

function readGas(): Readonly<Record<string, string>> {
  return JSON.parse(readText("contracts/snapshots/gas.json"));
}

function readReport<Report>(name: string): Report {
  return JSON.parse(readText(`docs/benchmarks/${name}.json`));
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)] ?? Number.NaN;
}

function formatNumber(value: number, digits = 0): string {
  if (!Number.isFinite(value)) throw new Error("A figure is missing. Use a complete report.");
  return value.toLocaleString("en-US", {
    minimumFractionDigits: digits,
    maximumFractionDigits: digits,
  });
}
