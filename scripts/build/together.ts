/**
 * Runs npm scripts at the same time, and fails if one does: `node scripts/build/together.ts test:cluster test:fuzz`.
 *
 * The first script has priority over the others: name the one that depends on clocks there, as clusters do. Linux
 * shares the processor among sessions first (sched(7), autogroups), and each node is a session. So the others give way
 * to nodes only if they are named after `--idle`, which gives each a session with a low priority.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { constants, setPriority } from "node:os";
import { createInterface } from "node:readline";

/** A tenth of a node's share. With less, Vitest might not start a worker in the time that it allows. */
const idleNiceness = "10";

async function main(args: readonly string[]): Promise<void> {
  const scripts = args.filter((word) => word !== "--idle");
  if (scripts.length === 0) throw new Error("expected the names of npm scripts");
  const idleFrom = args.includes("--idle") ? args.indexOf("--idle") : scripts.length;
  const isPassed = await Promise.all(
    scripts.map((script, position) => run(script, position > 0, position >= idleFrom)),
  );
  const failed = scripts.filter((_, position) => !isPassed[position]);
  const passedCount = scripts.length - failed.length;
  const seconds = Math.round(process.uptime());
  console.log(
    `${passedCount} of ${scripts.length} scripts passed in ${seconds} s: ${scripts.join(", ")}`,
  );
  for (const script of failed) console.log(`failed: npm run ${script}`);
  process.exitCode = failed.length === 0 ? 0 : 1;
}

function run(script: string, isBehind: boolean, isIdle: boolean): Promise<boolean> {
  const child = spawn("npm", ["run", script], {
    stdio: ["ignore", "pipe", "pipe"],
    detached: isIdle,
  });
  if (isBehind && child.pid !== undefined) {
    setPriority(child.pid, constants.priority.PRIORITY_LOW);
  }
  if (isIdle) keepIdle(child);
  // Forwards whole lines, so that the scripts' lines may alternate but never mix.
  for (const output of [child.stdout, child.stderr]) {
    createInterface({ input: output }).on("line", (line) => console.log(line));
  }
  return new Promise((resolve, reject) => {
    child.once("error", reject);
    child.once("close", (code) => resolve(code === 0));
  });
}

/** Lowers the priority of the child's session, and passes on the signals that no terminal sends there. */
function keepIdle(child: ChildProcess): void {
  const { pid } = child;
  if (pid === undefined) return;
  // Without autogroups there is no such file, and the priority of the process is enough.
  writeFile(`/proc/${pid}/autogroup`, idleNiceness).catch(() => undefined);
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.once(signal, () => {
      if (child.exitCode === null && child.signalCode === null) process.kill(-pid, signal);
      process.kill(process.pid, signal);
    });
  }
}

await main(process.argv.slice(2));
