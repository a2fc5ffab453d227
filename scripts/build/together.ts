/**
 * Runs npm scripts at the same time, and fails if one does: `node scripts/build/together.ts test:cluster test:fuzz`.
 *
 * The first script has priority over the others: name the one that depends on clocks there, as clusters do.
 */
import { spawn } from "node:child_process";
import { constants, setPriority } from "node:os";
import { createInterface } from "node:readline";

async function main(scripts: readonly string[]): Promise<void> {
  const isPassed = await Promise.all(scripts.map((script, position) => run(script, position > 0)));
  const failed = scripts.filter((_, position) => !isPassed[position]);
  for (const script of failed) console.log(`failed: npm run ${script}`);
  process.exitCode = failed.length === 0 ? 0 : 1;
}

function run(script: string, isBehind: boolean): Promise<boolean> {
  const child = spawn("npm", ["run", script], { stdio: ["ignore", "pipe", "pipe"] });
  if (isBehind && child.pid !== undefined) {
    setPriority(child.pid, constants.priority.PRIORITY_LOW);
  }
  // Forwards whole lines, so that the scripts' lines may alternate but never mix.
  for (const output of [child.stdout, child.stderr]) {
    createInterface({ input: output }).on("line", (line) => console.log(line));
  }
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code) => resolve(code === 0));
  });
}

await main(process.argv.slice(2));
