/**
 * Prints the summary of a CI run: how long its steps and slowest tests took, which steps failed, and as the last line
 * `N passed, N failed`.
 *
 * The arguments are the folder that `.ci/run` fills, and the seconds that the run took. In the folder, `output` holds
 * everything that the steps printed, `steps` has one line per step, and `tests` holds Vitest's JSON reports. The exit code
 * is 0 if tests ran, all passed, and none was skipped without a reason in skips.ts.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parseReports } from "./reports.ts";
import { checkSkips, listAllowedSkips } from "./skips.ts";
import { countForgeSkips, countTests } from "./tally.ts";
import { describeSteps, parseSteps, slowestTests } from "./times.ts";

const [folder, runSeconds] = process.argv.slice(2);
if (folder === undefined) throw new Error("expected the folder with the output of the checks");

const steps = parseSteps(readFileSync(join(folder, "steps"), "utf8"));
console.log(describeSteps(steps, Number(runSeconds)));
const results = parseReports(readReports(join(folder, "tests")));
const slowest = slowestTests(results, 20);
if (slowest.length > 0) console.log(["", "The slowest tests:", ...slowest].join("\n"));

const { DSTACK_VECTORS, DSTACK_QUOTES, DSTACK_RECORDED, ALLOW_SHALLOW_CLONE } = process.env;
const skips = checkSkips(
  results,
  listAllowedSkips({
    hasVectors: Boolean(DSTACK_VECTORS),
    hasQuotes: Boolean(DSTACK_QUOTES),
    hasRecordings: Boolean(DSTACK_RECORDED),
    needsHistory: !ALLOW_SHALLOW_CLONE,
  }),
);
for (const line of skips.allowed) console.log(line);
for (const test of skips.unexpected) console.log(`skipped without a listed reason: ${test}`);
if (skips.unexpected.length > 0)
  console.log(
    "Install what they need with .ci/packages, or list them in scripts/build/ci/skips.ts.",
  );

const failedSteps = steps.filter(({ status }) => status !== 0);
for (const { command } of failedSteps) console.log(`failed: ${command}`);
const output = readFileSync(join(folder, "output"), "utf8");
const { passed, failed: failedTests } = countTests(output);
const skippedByForge = countForgeSkips(output);
if (skippedByForge > 0)
  console.log(`skipped without a listed reason: ${skippedByForge} contract tests`);
// A step can fail without a failed test, for example on a type error, or because no test could be loaded.
const failed = Math.max(failedTests, failedSteps.length) + skips.unexpected.length + skippedByForge;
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
