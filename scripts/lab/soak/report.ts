/** Formats the result of a soak test as human-readable text. */

import { columns } from "../../lib/columns.ts";
import { formatDuration } from "../../lib/duration.ts";
import { series } from "./series.ts";
import type { Finding, WriteAudit } from "./verdict.ts";

export type Run = {
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly samples: number;
  readonly restarts: number;
};

export function formatReport(
  run: Run,
  findings: readonly Finding[],
  writeAudit: WriteAudit,
): string {
  const { acknowledged, retries, open, before, after, verdict } = writeAudit;
  return [
    `${formatDuration(run.seconds)} under load, ${run.samples} samples, ${run.restarts} restarts; ` +
      `the drift analysis excludes the first ${formatDuration(run.warmUpSeconds)} of each boot`,
    "",
    ...columns([
      ["series", "node", "from", "to", "unit", "per hour", "growth", "bound", "verdict"],
      ...findings.map(toRow),
    ]),
    "",
    `writes: ${acknowledged} acknowledged, ${retries} retried, ${open} with unknown outcome; the counter ` +
      `went from ${before} to ${after}: ${verdict}`,
  ].join("\n");
}

function toRow({ node, name, drift, grows }: Finding): readonly string[] {
  const { about, unit, growthMax } = series[name];
  if (drift === null) return [about, node, "-", "-", unit, "-", "-", String(growthMax), "too few"];
  const { from, to, perHour, growth } = drift;
  return [
    about,
    node,
    formatNumber(from),
    formatNumber(to),
    unit,
    formatSigned(perHour),
    formatSigned(growth),
    String(growthMax),
    grows ? "GROWS" : "steady",
  ];
}

function formatNumber(value: number): string {
  return value.toFixed(Math.abs(value) < 100 ? 1 : 0);
}

function formatSigned(value: number): string {
  return `${value > 0 ? "+" : ""}${formatNumber(value)}`;
}
