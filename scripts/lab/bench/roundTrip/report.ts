/** Formats the results of `--round-trip`: one row for each round trip and load, with the systems side by side. */
import { columns } from "../../../lib/columns.ts";
import { largeValueBytes, steadyPerSecond } from "../load/etcd/workloads.ts";
import type { RoundTripMeasurement } from "./measure.ts";

/** The first system in the measurements is the one that is compared with the other. */
export function formatRoundTrips(measurements: readonly RoundTripMeasurement[]): string {
  const subjects = [...new Set(measurements.map(({ subject }) => subject))];
  const rows = measurements
    .filter(({ subject }) => subject === subjects[0])
    .map((ours) => {
      const isSameLoad = ({ roundTripMs, workload }: RoundTripMeasurement) =>
        roundTripMs === ours.roundTripMs && workload === ours.workload;
      return toRow(ours, measurements.filter(isSameLoad));
    });
  const ratio = subjects.length > 1 ? ["ratio"] : [];
  return [
    "round trip: the traffic between members is delayed, and clients call the leader without a delay",
    ...columns([["ms", "figure", ...subjects, ...ratio, "CPU µs", "failed"], ...rows]),
    "CPU µs, failed: the CPU time of all members per request, and the failed requests, for each system",
  ].join("\n");
}

function toRow(
  ours: RoundTripMeasurement,
  all: readonly RoundTripMeasurement[],
): readonly string[] {
  const figures = all.map(readFigure);
  const [ourFigure = Number.NaN, ...otherFigures] = figures;
  return [
    String(ours.roundTripMs),
    describeFigure(ours),
    ...figures.map((figure) => formatNumber(figure, isLatency(ours) ? 1 : 0)),
    ...otherFigures.map((figure) => `${formatNumber(ourFigure / figure, 2)}×`),
    all.map(({ cpuMicros }) => formatNumber(cpuMicros.all, 0)).join(", "),
    all.map(({ failed }) => failed).join(", "),
  ];
}

export function isLatency({ workload }: RoundTripMeasurement): boolean {
  return workload === "steady-put" || workload === "steady-range";
}

export function readFigure(measurement: RoundTripMeasurement): number {
  return isLatency(measurement) ? measurement.latencyMs.p50 : measurement.perSecond;
}

export function describeFigure({ workload, connections }: RoundTripMeasurement): string {
  switch (workload) {
    case "steady-put":
      return `p50 of a put at ${steadyPerSecond}/s, ms`;
    case "steady-range":
      return `p50 of a linearizable read at ${steadyPerSecond}/s, ms`;
    case "leader-range":
      return `reads/s, ${connections} connections`;
    case "large-put":
      return `puts/s of ${largeValueBytes / 1_000} kB, ${connections} connections`;
    default:
      return `${workload}s/s, ${connections} connections`;
  }
}

function formatNumber(value: number, digits: number): string {
  return Number.isFinite(value) ? value.toFixed(digits) : "-";
}
