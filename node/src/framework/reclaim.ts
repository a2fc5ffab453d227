/** Runs a service's `reclaim` hook on as many rows of a table as one log entry may change. */
import type { AnyService } from "./anyService.ts";
import type { ReclaimOptions } from "./declarations.ts";
import type { Rows } from "./tables.ts";

export type ReclaimRound = {
  readonly table: string;
  /** The result of the previous round; null to begin. */
  readonly after: string | null;
  readonly options: ReclaimOptions;
};

/** A round takes a few milliseconds. */
const rowsPerRoundMax = 200;
const writesPerRoundMax = 400;

/** @returns the id of the last row that was visited; null at the end of the table */
export function runReclaimRound(
  service: AnyService,
  { table, after, options }: ReclaimRound,
  { context, countWrites }: { readonly context: object; readonly countWrites: () => number },
): string | null {
  const run = service.reclaimers.get(table);
  const rows = (context as Readonly<Record<string, Rows<unknown>>>)[table];
  // The member that asks may have another version of the service.
  if (run === undefined || rows === undefined) return null;
  let rowCount = 0;
  for (const [id] of rows.entries("", after ?? undefined)) {
    run(context, id, options);
    rowCount += 1;
    if (rowCount === rowsPerRoundMax || countWrites() >= writesPerRoundMax) return id;
  }
  return null;
}
