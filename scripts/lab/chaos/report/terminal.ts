/** Draws the run as a text chart, and its figures as a table. */
import { columns } from "../../../lib/columns.ts";
import type { FaultRecord } from "../nemesis.ts";
import type { Sample } from "../observe/watch.ts";
import { computeSpread, type Recovery, type Second, type Spread } from "./tally.ts";

export type TimelineData = {
  readonly seconds: readonly Second[];
  readonly strikes: readonly FaultRecord[];
  readonly samples: readonly Sample[];
};

const labelWidth = 10;
const bars = [..." ▁▂▃▄▅▆▇█"];

/** @param width the terminal's width in characters */
export function drawTimeline({ seconds, strikes, samples }: TimelineData, width: number): string {
  const availableWidth = Math.max(20, width - labelWidth - 8);
  const secondsPerCell = Math.max(1, Math.ceil(seconds.length / availableWidth));
  const cells = Math.ceil(seconds.length / secondsPerCell);
  const toCell = (ns: number) => Math.min(cells - 1, Math.floor(ns / 1e9 / secondsPerCell));
  const row = (label: string, text: string, note = "") =>
    `${label.padEnd(labelWidth)}${text}${note === "" ? "" : `  ${note}`}`.trimEnd();
  const drawBars = (getFigure: (second: Second) => number) => {
    const values = Array.from({ length: cells }, (_, cell) =>
      mean(seconds.slice(cell * secondsPerCell, (cell + 1) * secondsPerCell).map(getFigure)),
    );
    const maxValue = Math.max(1, ...values);
    return {
      text: values.map((value) => toBar(value / maxValue)).join(""),
      note: `≤ ${maxValue.toFixed(0)}`,
    };
  };
  const [writes, reads] = [drawBars((second) => second.writes), drawBars((second) => second.reads)];
  const errors = drawBars((second) => second.failed + second.unknown);
  return [
    row("writes/s", writes.text, writes.note),
    row("reads/s", reads.text, reads.note),
    row("errors/s", errors.text, errors.note),
    row("leader", leaderRow(samples, cells, toCell)),
    ...faultRows(strikes, cells, toCell).map((text, index) =>
      row(index === 0 ? "faults" : "", text),
    ),
    row("", axis(cells, secondsPerCell)),
  ].join("\n");
}

function toBar(share: number): string {
  // Any share above zero gets at least the smallest bar.
  return bars[share <= 0 ? 0 : Math.max(1, Math.round(share * (bars.length - 1)))] ?? " ";
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);
}

type ToCell = (ns: number) => number;

/** For each cell of the chart, shows the number of the last leader in that interval, or a dot if there was none. */
function leaderRow(samples: readonly Sample[], cells: number, toCell: ToCell): string {
  const row = Array.from({ length: cells }, () => "");
  const leading = new Map<number, number>();
  let symbol = "·";
  let filled = 0;
  for (const { atNs, node, role, term } of samples) {
    const cell = toCell(atNs);
    row.fill(symbol, filled, Math.max(filled, cell));
    filled = Math.max(filled, cell);
    if (role === "leader") leading.set(node, term);
    else leading.delete(node);
    const [newest] = [...leading].sort(([, a], [, b]) => b - a);
    symbol = newest === undefined ? "·" : String(newest[0] + 1);
  }
  return row.fill(symbol, filled).join("");
}

/** Draws the faults in order, alternating between two rows so that adjacent faults do not run together. */
function faultRows(
  faultRecords: readonly FaultRecord[],
  cells: number,
  toCell: ToCell,
): readonly string[] {
  const rows = [0, 1].map(() => Array.from({ length: cells }, () => " "));
  faultRecords.forEach(({ number, startedNs, healedNs, skipped }, index) => {
    const row = rows[index % rows.length];
    if (row === undefined || skipped !== null) return;
    const [from, to] = [toCell(startedNs), toCell(healedNs)];
    row.fill("━", from, to + 1);
    [...String(number)].forEach((digit, offset) => {
      if (from + offset < cells) row[from + offset] = digit;
    });
  });
  return rows.map((row) => row.join("").trimEnd());
}

function axis(cells: number, secondsPerCell: number): string {
  const cellsPerLabel = 10;
  const marks = Array.from({ length: Math.ceil(cells / cellsPerLabel) }, (_, index) =>
    `${index * cellsPerLabel * secondsPerCell}`.padEnd(cellsPerLabel),
  );
  return `${marks.join("").trimEnd()} s`;
}

/** For each kind of fault, shows how long it took until writes succeeded again, and until the cluster was healthy. */
export function formatRecoveryTable(recoveries: readonly Recovery[]): string {
  const names = [...new Set(recoveries.map(({ name }) => name))].sort();
  const rows = names.map((name) => {
    const matching = recoveries.filter((recovery) => recovery.name === name);
    return [
      name,
      String(matching.length),
      formatSpread(computeSpread(matching.map(({ fromStartMs }) => fromStartMs))),
      formatSpread(computeSpread(matching.map(({ fromHealMs }) => fromHealMs))),
      formatSpread(computeSpread(matching.map(({ silentMs }) => silentMs))),
      formatSpread(computeSpread(matching.map(({ wellMs }) => wellMs))),
    ];
  });
  const head = [
    "fault",
    "times",
    "start → write",
    "heal → write",
    "longest write gap",
    "heal → healthy",
  ];
  return columns([head, ...rows]).join("\n");
}

function formatSpread(spread: Spread | null): string {
  if (spread === null) return "-";
  const { min, median, max } = spread;
  const [low, middle, high] = [min, median, max].map(formatSeconds);
  return low === high ? `${middle} s` : `${low} / ${middle} / ${high} s`;
}

export function formatSeconds(ms: number): string {
  return (ms / 1_000).toFixed(ms < 100 ? 3 : 2);
}
