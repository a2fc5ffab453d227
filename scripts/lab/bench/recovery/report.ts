/** Formats the recovery times after the loss of a leader. */
import { columns } from "../../../lib/columns.ts";
import { percentile } from "../../../lib/percentile.ts";
import type { Recoveries, Recovery } from "./measure.ts";

export type RecoveryFigures = {
  readonly times: number;
  /**
   * For each fault, the results of the main system under test come first, and those of the system that it is compared
   * with follow.
   */
  readonly measured: readonly Recoveries[];
  /** A killed leader under each condition of the chain. */
  readonly chains: readonly Recoveries[];
};

export function formatRecovery({ times, measured, chains }: RecoveryFigures): string {
  return [
    `recovery: the leader of three members fails ${times} times per fault; members connect through a proxy`,
    ...columns([
      [
        "fault",
        "subject",
        "downtime ms: min",
        "median",
        "max",
        "catch-up ms: min",
        "median",
        "max",
      ],
      ...[...measured, ...chains].map(toRow),
    ]),
    "downtime: from the fault to the first acknowledgement of a write sent after it, at any member",
    "catch-up: from healing the fault until the member's own read shows the newest acknowledged write",
    ...formatComparison(measured),
  ].join("\n");
}

function toRow({ fault, subject, recoveries }: Recoveries): readonly string[] {
  const cells = measures.flatMap((measure) => {
    const ascending = sortAscending(recoveries, measure);
    return [ascending[0], percentile(ascending, 0.5), ascending.at(-1)];
  });
  return [fault, subject, ...cells.map((value) => (value ?? Number.NaN).toFixed(0))];
}

function formatComparison(measured: readonly Recoveries[]): readonly string[] {
  const ours = measured.filter(({ subject }) => subject === measured[0]?.subject);
  const rows = ours.flatMap((ourResult) => {
    const otherResult = measured.find(
      ({ fault, subject }) => fault === ourResult.fault && subject !== ourResult.subject,
    );
    if (otherResult === undefined) return [];
    const ratios = measures.map(
      (measure) => median(ourResult, measure) / median(otherResult, measure),
    );
    return [[ourResult.fault, ...ratios.map((ratio) => `${ratio.toFixed(2)}×`)]];
  });
  if (rows.length === 0) return [];
  const title = `${ours[0]?.subject} relative to the other, medians`;
  return ["", title, ...columns([["", "downtime", "catch-up"], ...rows])];
}

const measures = ["unavailableMs", "wholeMs"] as const;

function median({ recoveries }: Recoveries, measure: keyof Recovery): number {
  return percentile(sortAscending(recoveries, measure), 0.5);
}

function sortAscending(
  recoveries: readonly Recovery[],
  measure: keyof Recovery,
): readonly number[] {
  return recoveries.map((recovery) => recovery[measure]).sort((a, b) => a - b);
}
