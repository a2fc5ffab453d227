/** The table of `bench --starts`, which the manual has too. */
import { percentile } from "../../../lib/percentile.ts";
import type { StartTimes } from "./measure.ts";

export function tabulateStarts(rows: readonly StartTimes[]): string[][] {
  const lines = rows.map(({ what, milliseconds }) => {
    const sorted = milliseconds.toSorted((a, b) => a - b);
    const figures = [Math.min(...sorted), percentile(sorted, 0.5), Math.max(...sorted)];
    return [what, ...figures.map((ms) => (ms / 1_000).toFixed(2))];
  });
  return [["command", "seconds: min", "median", "max"], ...lines];
}
