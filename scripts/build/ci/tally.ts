/** Counts passed and failed tests in the output of Vitest and forge. */
import { stripVTControlCharacters } from "node:util";

export type Tally = { readonly passed: number; readonly failed: number };

/**
 * Sums the totals lines that the test runs print at their end: Vitest's `Tests  1 failed | 11 passed (12)`, or forge's
 * equivalent.
 */
export function countTests(output: string): Tally {
  const tallies = stripVTControlCharacters(output)
    .split("\n")
    .map((line) => parseVitestTotals(line) ?? parseForgeTotals(line))
    .filter((tally) => tally !== null);
  return {
    passed: sum(tallies.map(({ passed }) => passed)),
    failed: sum(tallies.map(({ failed }) => failed)),
  };
}

export function countForgeSkips(output: string): number {
  const matches = [...output.matchAll(/(\d+) skipped \(\d+ total tests\)/g)];
  return sum(matches.map(([, count]) => Number(count)));
}

export function isTotalsLine(line: string): boolean {
  const plain = stripVTControlCharacters(line);
  return (parseVitestTotals(plain) ?? parseForgeTotals(plain)) !== null;
}

function parseVitestTotals(line: string): Tally | null {
  const counts = /^\s*Tests\s+(.*)\(\d+\)\s*$/.exec(line)?.[1];
  if (counts === undefined) return null;
  const parseCount = (outcome: string) =>
    Number(new RegExp(`(\\d+) ${outcome}`).exec(counts)?.[1] ?? 0);
  return { passed: parseCount("passed"), failed: parseCount("failed") };
}

function parseForgeTotals(line: string): Tally | null {
  const match = /(\d+) tests passed, (\d+) failed, \d+ skipped \(\d+ total tests\)/.exec(line);
  return match === null ? null : { passed: Number(match[1]), failed: Number(match[2]) };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
