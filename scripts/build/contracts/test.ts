/**
 * Checks the contracts: compilation without warnings, the generated modules, unit tests, fuzzing
 * and invariants, and gas costs. `npm run lint` checks their format.
 *
 * Options are passed on to `forge test`: `npm run contracts:test -- --match-contract CastVote`.
 */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { foundryProgram } from "../../lib/foundry.ts";
import { root } from "./tools.ts";

type Step = { readonly title: string; readonly command: string; readonly options: string[] };

// Snapshots are compared and never written here: a dearer call must be a decision.
const comparedGas = ["--gas-snapshot-check=true", "--gas-snapshot-emit=false"];

const totals = /\d+ tests passed, .*total tests\)/;

const tests = forge("tests", ["test", ...comparedGas, ...process.argv.slice(2)]);

const steps: readonly Step[] = [
  forge("build and lint", ["build"]),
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
    const { isOk, output } = await run(step);
    // Forge does not fail if a filter matches no test.
    const passed = isOk && (step !== tests || totals.test(output));
    const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
    console.log(`${passed ? "ok  " : "FAIL"} contracts: ${step.title} (${seconds} s)`);
    if (!passed) {
      console.error(output);
      process.exitCode = 1;
      return;
    }
    if (step === tests) console.log(totals.exec(output)?.[0]);
  }
}

function forge(title: string, options: string[]): Step {
  return { title, command: foundryProgram("forge"), options };
}

/** Keeps a step's output in case it fails: on success nobody reads it. */
function run({ command, options }: Step): Promise<{ isOk: boolean; output: string }> {
  return new Promise((resolve, reject) => {
    const child = spawn(command, options, { cwd: root, stdio: ["ignore", "pipe", "pipe"] });
    const chunks: Buffer[] = [];
    child.stdout.on("data", (chunk: Buffer) => chunks.push(chunk));
    child.stderr.on("data", (chunk: Buffer) => chunks.push(chunk));
    child.once("error", reject);
    child.once("close", (code) => {
      resolve({ isOk: code === 0, output: Buffer.concat(chunks).toString("utf8") });
    });
  });
}

await main();
