/**
 * Runs npm scripts in parallel, and fails if any of them fails: `node scripts/build/together.ts test:cluster
 * test:fuzz`. The scripts after `--then` start once all earlier scripts have passed.
 *
 * For a script that passes, only the totals are printed. For a script that fails, all output is printed, and the
 * summary repeats its failures.
 *
 * The first script of a group gets a higher CPU priority than the rest, so put a timing-sensitive script, such as the
 * cluster tests, first. Scripts after `--idle` have the lowest priority.
 */
import { describeFailedTest, describeResult, describeSummary } from "./steps/describe.ts";
import { type Priority, runStep, type Step, type StepResult } from "./steps/runStep.ts";

const progressIntervalMs = 30_000;

async function main(args: readonly string[]): Promise<void> {
  const groups = parseGroups(args);
  const results: StepResult[] = [];
  for (const group of groups) {
    results.push(...(await runGroup(group)));
    if (results.some(({ isPassed }) => !isPassed)) break;
  }
  const scripts = groups.flat().map(({ script }) => script);
  console.log(describeSummary(scripts, results, process.uptime()));
  process.exitCode = results.every(({ isPassed }) => isPassed) ? 0 : 1;
}

function parseGroups(args: readonly string[]): readonly (readonly Step[])[] {
  let group: Step[] = [];
  const groups = [group];
  let priority: Priority = "first";
  for (const word of args) {
    if (word === "--then") {
      group = [];
      groups.push(group);
      priority = "first";
    } else if (word === "--idle") {
      priority = "idle";
    } else {
      group.push({ script: word, priority });
      if (priority === "first") priority = "behind";
    }
  }
  if (groups.some((steps) => steps.length === 0)) {
    throw new Error("expected the names of npm scripts, also before and after each --then");
  }
  return groups;
}

async function runGroup(steps: readonly Step[]): Promise<readonly StepResult[]> {
  /** The progress of each script that is still running. */
  const running = new Map(steps.map(({ script }) => [script, script]));
  const printRunning = () => console.log(`...   ${[...running.values()].join(", ")}`);
  printRunning();
  const timer = setInterval(printRunning, progressIntervalMs);
  const results = steps.map(async (step) => {
    const { script } = step;
    const result = await runStep(step, (event) => {
      if (event.kind === "failure") console.log(describeFailedTest(script, event.failure));
      else running.set(script, `${script} (${event.testsDone} tests done)`);
    });
    running.delete(script);
    console.log(describeResult(result));
    return result;
  });
  try {
    return await Promise.all(results);
  } finally {
    clearInterval(timer);
  }
}

await main(process.argv.slice(2));
