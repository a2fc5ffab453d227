/**
 * The end of a whole check: how long its steps and slowest tests took, which steps failed, and as the
 * last line `N passed, N failed`.
 *
 * Argument: the folder that `.ci/run` fills: `output` has all that the steps printed, `steps` a line
 * for each, `tests` Vitest's reports in JSON.
 * Exit codes: 0 when tests ran and all passed, else 1.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { countTests } from "./tally.ts";
import { describeSteps, parseSteps, slowestTests } from "./times.ts";

const [folder] = process.argv.slice(2);
if (folder === undefined) throw new Error("expected the folder with the output of the checks");

const steps = parseSteps(readFileSync(join(folder, "steps"), "utf8"));
console.log(describeSteps(steps));
const slowest = slowestTests(readReports(join(folder, "tests")), 20);
if (slowest.length > 0) console.log(["", "The slowest tests:", ...slowest].join("\n"));

const failedSteps = steps.filter(({ status }) => status !== 0);
for (const { command } of failedSteps) console.log(`failed: ${command}`);
const { passed, failed: failedTests } = countTests(readFileSync(join(folder, "output"), "utf8"));
// A step may fail without a failed test: by a wrong type, say, or because no test could be loaded.
const failed = Math.max(failedTests, failedSteps.length);
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 && passed > 0 ? 0 : 1;

/** The folder is missing if no test was started. */
function readReports(reports: string): readonly string[] {
  try {
    return readdirSync(reports).map((name) => readFileSync(join(reports, name), "utf8"));
  } catch {
    return [];
  }
}
