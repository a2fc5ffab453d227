/**
 * The text that `together.ts` prints. The totals of each script appear exactly once and in the form that Vitest or
 * forge gave them, because `.ci/run` adds them up.
 */
import { stripVTControlCharacters } from "node:util";
import { countTests, isTotalsLine } from "../ci/tally.ts";
import type { Failure } from "./events.ts";
import type { StepResult } from "./runStep.ts";

/** Limits for each script, so that the summary fits on a screen. */
const failuresMax = 5;
const excerptLinesMax = 8;
const lineLengthMax = 200;

/** The first line of an error from tsc, Biome, forge or Node.js. */
const errorLine = /\berror\b|^\S+ .*━━━|^Diff in |^FAIL /i;

export function describeFailedTest(script: string, { name }: Failure): string {
  return `FAIL  ${script}: ${name}`;
}

export function describeResult({
  script,
  isPassed,
  exitDescription,
  seconds,
  lines,
}: StepResult): string {
  const time = `${Math.round(seconds)} s`;
  if (!isPassed) return [`FAIL  ${script} (${time}, ${exitDescription})`, ...lines].join("\n");
  const totals = lines.filter(isTotalsLine).map((line) => `      ${stripFormatting(line)}`);
  return [`ok    ${script} (${time})`, ...totals].join("\n");
}

/** @param scripts all that were planned, including those that did not run */
export function describeSummary(
  scripts: readonly string[],
  results: readonly StepResult[],
  seconds: number,
): string {
  const failedSteps = results.filter(({ isPassed }) => !isPassed);
  const notRun = scripts.slice(results.length);
  const { passed, failed } = countTests(results.flatMap(({ lines }) => lines).join("\n"));
  const tests = passed + failed === 0 ? "" : `: ${passed} tests passed, ${failed} failed`;
  const passedCount = results.length - failedSteps.length;
  return [
    ...failedSteps.flatMap(summarizeFailures),
    "",
    `${passedCount} of ${scripts.length} scripts passed in ${Math.round(seconds)} s${tests}`,
    ...(notRun.length === 0 ? [] : [`not run: ${notRun.join(", ")}`]),
    ...failedSteps.map(({ script }) => `failed: npm run ${script}`),
  ].join("\n");
}

function summarizeFailures({
  script,
  exitDescription,
  lines,
  failures,
}: StepResult): readonly string[] {
  const listed = failures
    .slice(0, failuresMax)
    .flatMap(({ name, reason, command }) => [
      `  ${name}`,
      `    ${shorten(reason)}`,
      `    run it alone: ${command}`,
    ]);
  if (failures.length > failuresMax) {
    listed.push(`  and ${failures.length - failuresMax} more, shown above`);
  }
  const details = failures.length > 0 ? listed : excerpt(lines).map((line) => `  ${shorten(line)}`);
  return ["", `FAIL  ${script} (${exitDescription})`, ...details];
}

/** Picks the lines to show for a script that failed without naming a test: its first errors, or else its last lines. */
function excerpt(lines: readonly string[]): readonly string[] {
  // npm starts each script with two lines that begin with ">".
  const outputLines = lines
    .filter((line) => !isTotalsLine(line))
    .map(stripFormatting)
    .filter((line) => line !== "" && !line.startsWith("> "));
  const firstErrorIndex = outputLines.findIndex((line) => errorLine.test(line));
  return firstErrorIndex === -1
    ? outputLines.slice(-excerptLinesMax)
    : outputLines.slice(firstErrorIndex, firstErrorIndex + excerptLinesMax);
}

function stripFormatting(line: string): string {
  return stripVTControlCharacters(line).trim();
}

function shorten(line: string): string {
  return line.length > lineLengthMax ? `${line.slice(0, lineLengthMax)}…` : line;
}
