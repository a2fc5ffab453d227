import { printable } from "../../node/src/runtime/lib/printable.ts";

/** Aligns the cells of a table. Each row takes one line, whatever its cells hold. */
export function columns(cells: readonly (readonly string[])[]): readonly string[] {
  const rows = cells.map((row) => row.map(printable));
  const columnWidth = (column: number) => Math.max(...rows.map((row) => row[column]?.length ?? 0));
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(columnWidth(column)))
      .join("  ")
      .trimEnd(),
  );
}
