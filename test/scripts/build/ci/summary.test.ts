import { spawnSync } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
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
  expect(describeSteps(parseSteps(`${passedStep}\n${failedStep}\n`))).toBe(
    [
      "     time    cores",
      "     62 s    101 s  npm ci",
      "    240 s    400 s  npm test",
      "    302 s    501 s  together",
    ].join("\n"),
  );
});

test("the slowest tests of all reports are named with their files", () => {
  const report = (name: string, ...durations: readonly number[]) =>
    JSON.stringify({
      testResults: [
        {
          name: join(process.cwd(), name),
          assertionResults: [
            { fullName: " is skipped" },
            ...durations.map((duration) => ({ fullName: ` takes ${duration}`, duration })),
          ],
        },
      ],
    });
  expect(slowestTests([report("a.test.ts", 900, 12_000), report("b.test.ts", 4_000)], 2)).toEqual([
    "     12 s  a.test.ts: takes 12000",
    "      4 s  b.test.ts: takes 4000",
  ]);
});

async function summary(
  output: string,
  steps: readonly string[],
): Promise<{ readonly last: string | undefined; readonly code: number | null }> {
  const folder = temporaryFolder();
  await writeFile(join(folder, "output"), output);
  await writeFile(join(folder, "steps"), steps.map((step) => `${step}\n`).join(""));
  const args = ["scripts/build/ci/summary.ts", folder];
  const { stdout, status } = spawnSync(process.execPath, args, { encoding: "utf8" });
  return { last: stdout.trimEnd().split("\n").at(-1), code: status };
}
