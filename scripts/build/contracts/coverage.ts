/**
 * Measures the line and branch coverage of the contracts, and fails unless it is 100%.
 *
 * Compiles without the optimizer, so that every branch in the source is also a branch in the bytecode.
 */
import { spawnSync } from "node:child_process";
import { foundryProgram } from "../../lib/foundry.ts";
import { root } from "./tools.ts";

type Row = { readonly file: string; readonly lines: string; readonly branches: string };

function main(): void {
  const { stdout, stderr, status } = spawnSync(
    foundryProgram("forge"),
    ["coverage", "--no-match-contract", "GasOf|Invariants", "--report", "summary"],
    { cwd: root, encoding: "utf8", env: { ...process.env, FOUNDRY_PROFILE: "coverage" } },
  );
  if (status !== 0) {
    console.error(stdout, stderr);
    process.exitCode = 1;
    return;
  }

  const rows = parseRows(stdout).filter(({ file }) => file.startsWith("contracts/src/"));
  console.table(rows);
  const covered = rows.every((row) => isFullyCovered(row.lines) && isFullyCovered(row.branches));
  if (covered && rows.length > 0) return;
  console.error("expected every line and branch of contracts/src to be reached by a test");
  process.exitCode = 1;
}

/** The rows of forge's table: file, lines, statements, branches, functions. */
function parseRows(report: string): Row[] {
  return report.split("\n").flatMap((line) => {
    const cells = line.split("|").map((cell) => cell.trim());
    const [, file, lines, , branches] = cells;
    return file?.endsWith(".sol") && lines && branches ? [{ file, lines, branches }] : [];
  });
}

function isFullyCovered(cell: string): boolean {
  return cell.startsWith("100.00%");
}

main();
