/** The table of `bench --anchored`, which the manual has too. */
import type { AnchoredRow } from "./measure.ts";

export function tabulateAnchored(rows: readonly AnchoredRow[]): string[][] {
  const toLine = (label: string, read: (row: AnchoredRow) => number, digits = 0) => [
    label,
    ...rows.map((row) => read(row).toLocaleString("en-US", { maximumFractionDigits: digits })),
  ];
  return [
    ["block time, puts at once", ...rows.map((row) => `${row.blockSeconds} s, ${row.calls}`)],
    toLine("anchored put, median ms", (row) => row.anchored.p50Ms),
    toLine("anchored put, slowest ms", (row) => row.anchored.maxMs),
    toLine("anchors for all puts, at most", (row) => row.anchorsMax),
    toLine("gas for all puts", (row) => row.gas),
    toLine("RPC calls at each provider", (row) => row.rpcCalls),
    toLine("plain put meanwhile, median ms", (row) => row.plain.during.p50Ms, 1),
    toLine("plain put otherwise, median ms", (row) => row.plain.between.p50Ms, 1),
    toLine("plain put meanwhile, p99 ms", (row) => row.plain.during.p99Ms),
    toLine("plain put otherwise, p99 ms", (row) => row.plain.between.p99Ms),
  ];
}
