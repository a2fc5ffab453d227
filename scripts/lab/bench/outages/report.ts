/** Formats how soon each system serves again after each outage. */
import { columns } from "../../../lib/columns.ts";
import type { OutageResult } from "./measure.ts";

export type OutageFigures = {
  readonly blockSeconds: number;
  readonly patienceMs: number;
  /** Every system and size has a result for every outage. */
  readonly measured: readonly OutageResult[];
};

export function formatOutages({ blockSeconds, patienceMs, measured }: OutageFigures): string {
  return [
    `outages: the production shape behind a sidecar, with a block every ${blockSeconds} s`,
    ...columns(tabulateOutages(measured)),
    "times: from the outage's last step to the first acknowledgement of a write sent after it",
    `waits: no write in ${patienceMs / 1_000} s; writes resumed once all members and the chain were back`,
    "All acknowledged writes were read back after each outage.",
  ].join("\n");
}

/** A heading, and a row for each outage. There is a column for each system and size. */
export function tabulateOutages(measured: readonly OutageResult[]): readonly (readonly string[])[] {
  const rows = [...Map.groupBy(measured, ({ outage }) => outage)].map(([outage, results]) => [
    outage,
    ...results.map(formatDowntime),
  ]);
  return [["outage", ...new Set(measured.map(describeSystem))], ...rows];
}

export function describeResult(result: OutageResult): string {
  const { outage, remedyMs } = result;
  const remedy =
    remedyMs === null ? "" : `, and serves ${formatSeconds(remedyMs)} after the remedy`;
  return `${describeSystem(result)}: ${outage}: ${formatDowntime(result)}${remedy}`;
}

function describeSystem({ subject, members }: OutageResult): string {
  return `${subject}, ${members} members`;
}

function formatDowntime({ unavailableMs }: OutageResult): string {
  return unavailableMs === null ? "waits" : formatSeconds(unavailableMs);
}

function formatSeconds(milliseconds: number): string {
  return `${(milliseconds / 1_000).toFixed(1)} s`;
}
