/**
 * Checks the contracts: compilation without warnings, the generated modules, unit tests, fuzzing
 * and invariants, and gas costs. `npm run lint` checks their format.
 *
 * Options are passed on to `forge test`: `npm run contracts:test -- --match-contract CastVote`.
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { foundryProgram } from "../../lib/foundry.ts";
import { eventsVariable, formatEvent } from "../steps/events.ts";
import { parseFailures, withoutPassedTests } from "./forgeOutput.ts";
import { root } from "./tools.ts";

type Step = { readonly title: string; readonly command: string; readonly options: string[] };

// Snapshots are compared and never written here: a higher gas cost must be accepted deliberately.
const gasSnapshotOptions = ["--gas-snapshot-check=true", "--gas-snapshot-emit=false"];

const tests = createForgeStep("tests", ["test", ...gasSnapshotOptions, ...process.argv.slice(2)]);

const steps: readonly Step[] = [
  createForgeStep("build and lint", ["build"]),
  {
    title: "generated modules",
    command: process.execPath,
    options: [join(import.meta.dirname, "abi.ts"), "--check"],
  },
  tests,
];

async function main(): Promise<void> {
  for (const step of steps) {
    const startedMs = performance.now();
    const { passed, output } = await run(step);
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
    // Forge itself succeeds if a filter matches nothing.
    if (/No tests (found|match)/.test(output)) {
      console.error(`No contract test matches "${process.argv.slice(2).join(" ")}".`);
      console.error("`npm run contracts:test -- --list` shows their names.");
      process.exitCode = 1;
      return;
    }
    console.log(`${passed ? "ok  " : "FAIL"} contracts: ${step.title} (${seconds} s)`);
    if (!passed) {
      reportFailure(output);
      process.exitCode = 1;
      return;
    }
    // With an option such as `--list` there are no totals.
    if (step === tests)
      console.log(/\d+ tests passed, .*total tests\)/.exec(output)?.[0] ?? output);
  }
}

function reportFailure(output: string): void {
  console.error(withoutPassedTests(output));
  if (process.env[eventsVariable] === undefined) return;
  for (const failure of parseFailures(output)) {
    console.log(formatEvent({ kind: "failure", failure }));
  }
}

function createForgeStep(title: string, options: string[]): Step {
  return { title, command: foundryProgram("forge"), options };
}

/** Captures a step's output, which is printed only if the step fails. */
function run({ command, options }: Step): Promise<{ passed: boolean; output: string }> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, options, { cwd: root, stdio: ["ignore", "pipe", "pipe"] });
    const chunks: Buffer[] = [];
    child.stdout.on("data", (chunk: Buffer) => chunks.push(chunk));
    child.stderr.on("data", (chunk: Buffer) => chunks.push(chunk));
    child.once("error", reject);
    child.once("close", (code) => {
      resolve({ passed: code === 0, output: Buffer.concat(chunks).toString("utf8") });
    });
  });
}

await main();
