import { spawnSync } from "node:child_process";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parseReports } from "../../../../scripts/build/ci/reports.ts";
import { countTests } from "../../../../scripts/build/ci/tally.ts";
import { describeSteps, parseSteps, slowestTests } from "../../../../scripts/build/ci/times.ts";
import { temporaryFolder } from "../../../support/folders.ts";

const vitestPassed = `
 Test Files  41 passed (41)
      Tests  310 passed | 2 skipped (312)
   Start at  00:11:30
`;
const vitestFailed = "      Tests  1 failed | 5 passed (6)\n";
const vitestColoured =
  "\u001b[2m      Tests \u001b[22m \u001b[1m\u001b[32m7 passed\u001b[39m (7)\n";
const forge =
  "ok  contracts: tests (8.1 s)\n240 tests passed, 0 failed, 0 skipped (240 total tests)\n";
const passedStep = "0 62.012 99.500 1.500 npm ci";
const failedStep = "1 240.100 380.000 20.000 npm test";
const forgeFailed =
  "Ran 3 test suites in 2.1s: 8 tests passed, 2 failed, 0 skipped (10 total tests)\n";

test("the test counts of all suites are summed", () => {
  expect(countTests(vitestPassed + forge + vitestColoured)).toEqual({ passed: 557, failed: 0 });
});

test("Vitest and Forge failures are summed", () => {
  expect(countTests(vitestFailed + forgeFailed)).toEqual({ passed: 13, failed: 3 });
});

test("files are not counted as tests", () => {
  expect(countTests(" Test Files  3 failed | 38 passed (41)\n")).toEqual({ passed: 0, failed: 0 });
});

test("the last line has the totals, and the exit code matches them", async () => {
  expect(await summary(vitestPassed, [passedStep])).toEqual({
    last: "310 passed, 0 failed",
    code: 0,
  });
  expect(await summary(vitestFailed, [failedStep])).toEqual({
    last: "5 passed, 1 failed",
    code: 1,
  });
});

test("a CI step that fails without a failed test counts as one failure", async () => {
  expect(await summary(vitestPassed, [passedStep, failedStep])).toEqual({
    last: "310 passed, 1 failed",
    code: 1,
  });
});

test("a check in which no test ran fails", async () => {
  expect(await summary("", [])).toEqual({ last: "0 passed, 0 failed", code: 1 });
});

test("the summary shows each step's times and their total", () => {
  expect(describeSteps(parseSteps(`${passedStep}\n${failedStep}\n`), 290)).toBe(
    [
      "     time    cores",
      "     62 s    101 s  npm ci",
      "    240 s    400 s  npm test",
      "    290 s    501 s  together",
    ].join("\n"),
  );
});

test("the slowest tests of all reports are named with their files", () => {
  const reports = [makeReport("a.test.ts", 900, 12_000), makeReport("b.test.ts", 4_000)];
  expect(slowestTests(parseReports(reports), 2)).toEqual([
    "     12 s  a.test.ts: takes 12000",
    "      4 s  b.test.ts: takes 4000",
  ]);
});

test("a skip without a listed reason counts as a failure", async () => {
  const failure = { last: "310 passed, 1 failed", code: 1 };
  expect(await summary(vitestPassed, [passedStep], makeReport("a.test.ts"))).toEqual(failure);
  const skippedByForge = "310 tests passed, 0 failed, 1 skipped (311 total tests)";
  expect(await summary(skippedByForge, [passedStep])).toEqual(failure);
});

test("a listed skip is allowed only while its reason holds", async () => {
  const report = makeReport("test/node/tee/quote/realQuotes.test.ts");
  const run = (DSTACK_QUOTES: string) =>
    summary(vitestPassed, [passedStep], report, { DSTACK_QUOTES });
  expect(await run("")).toEqual({ last: "310 passed, 0 failed", code: 0 });
  expect(await run("/quotes")).toEqual({ last: "310 passed, 1 failed", code: 1 });
});

/** The report has one skipped test, and one that passed for each duration. */
function makeReport(name: string, ...durations: readonly number[]): string {
  const passed = durations.map((duration) => ({
    fullName: ` takes ${duration}`,
    status: "passed",
    duration,
  }));
  const assertionResults = [{ fullName: " is skipped", status: "skipped" }, ...passed];
  return JSON.stringify({ testResults: [{ name: join(process.cwd(), name), assertionResults }] });
}

async function summary(
  output: string,
  steps: readonly string[],
  report = '{"testResults":[]}',
  env: NodeJS.ProcessEnv = {},
): Promise<{ readonly last: string | undefined; readonly code: number | null }> {
  const folder = temporaryFolder();
  await writeFile(join(folder, "output"), output);
  await writeFile(join(folder, "steps"), steps.map((step) => `${step}\n`).join(""));
  await mkdir(join(folder, "tests"));
  await writeFile(join(folder, "tests/1.json"), report);
  const args = ["scripts/build/ci/summary.ts", folder];
  const { stdout, status } = spawnSync(process.execPath, args, { encoding: "utf8", env });
  return { last: stdout.trimEnd().split("\n").at(-1), code: status };
}
