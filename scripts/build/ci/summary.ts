/**
 * Prints the summary of a CI run: how long its steps and slowest tests took, which steps failed, and as the last line
 * `N passed, N failed`.
 *
 * The argument is the folder that `.ci/run` fills. In it, `output` holds everything that the steps printed, `steps` has
 * one line per step, and `tests` holds Vitest's JSON reports. The exit code is 0 if tests ran and all passed, and 1
 * otherwise.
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
// A step can fail without a failed test, for example on a type error, or because no test could be loaded.
const failed = Math.max(failedTests, failedSteps.length);
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed === 0 && passed > 0 ? 0 : 1;

/** The folder is missing if no test was started. */
function readReports(reportsFolder: string): readonly string[] {
  try {
    return readdirSync(reportsFolder).map((name) =>
      readFileSync(join(reportsFolder, name), "utf8"),
    );
  } catch {
    return [];
  }
}
