/** Turns the rounds of `--service` into the tables that the command prints and the manual shows. */
import { columns } from "../../../lib/columns.ts";
import { compare, formatNumber, median } from "../production/report.ts";
import { serviceLoads } from "./loads.ts";
import type { ServiceRound } from "./measure.ts";
import type { ServiceFigures } from "./run.ts";

type Table = readonly (readonly string[])[];

export function formatService(figures: ServiceFigures): string {
  const { rows, growth } = figures;
  return [
    ...tabulateService(figures).flatMap((table) => [...columns(table), ""]),
    `CPU: all processes of a system, except the client; the table has ${formatNumber(rows)} rows`,
    "ratio: dstack-cluster divided by the baseline; spread: the lowest and highest value of a round",
    ...(growth > 1
      ? [
          `growth: the CPU time with ${growth} times the rows, streams, timers and effects, divided by the usual CPU time`,
        ]
      : []),
    ...listServiceWarnings(figures).map((warning) => `warning: ${warning}`),
  ].join("\n");
}

/** The comparison with the baseline if that has run, and then all loads. The first row of a table is its head. */
export function tabulateService({ loads }: ServiceFigures): readonly Table[] {
  const comparisons = loads.flatMap(({ load, rounds: { usual = [], baseline } }) => {
    if (baseline === undefined) return [];
    return [
      [serviceLoads[load].label, "per second", ...compareRounds(usual, baseline, readRate)],
      ["", "CPU, µs each", ...compareRounds(usual, baseline, readCost)],
    ];
  });
  const costs = loads.map(({ load, rounds: { usual = [], larger } }) => [
    serviceLoads[load].label,
    formatNumber(median(usual.map(readRate))),
    ...(["all", "leader", "client"] as const).map((part) => {
      const micros = median(usual.map(({ cpuMicros }) => cpuMicros[part]));
      return formatNumber(micros, micros < 10 ? 1 : 0);
    }),
    ...(larger === undefined ? ["-", "-"] : compareRounds(larger, usual, readCost).slice(2)),
  ]);
  return [
    [["load", "figure", "dstack-cluster", "baseline", "ratio", "spread"], ...comparisons],
    [
      ["load", "per second", "CPU, µs each", "of that, leader", "client", "growth", "spread"],
      ...costs,
    ],
  ].filter((table) => table.length > 1);
}

/** Lists the reasons to distrust a figure, or why it is missing. */
export function listServiceWarnings({ loads, failures }: ServiceFigures): readonly string[] {
  const all = loads.flatMap(({ load, warnings }) => warnings.map((text) => ({ load, text })));
  return [
    ...failures.map(({ load, error }) => `${load} failed: ${error}`),
    ...Map.groupBy(all, ({ text }) => text)
      .entries()
      .map(([text, same]) => `${same.map(({ load }) => load).join(", ")}: ${text}`),
  ];
}

function compareRounds(
  dividends: readonly ServiceRound[],
  divisors: readonly ServiceRound[],
  read: (round: ServiceRound) => number,
): readonly string[] {
  return compare({ ours: dividends.map(read), etcd: divisors.map(read) }, median);
}

function readRate({ perSecond }: ServiceRound): number {
  return perSecond;
}

function readCost({ cpuMicros }: ServiceRound): number {
  return cpuMicros.all;
}
