/** Runs one npm script, and collects its output. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { constants, getPriority, setPriority } from "node:os";
import { createInterface } from "node:readline";
import { eventsVariable, type Failure, parseEvent, type StepEvent } from "./events.ts";

/**
 * The CPU priority of a script: `first` is normal, `behind` is lower and `idle` is the lowest.
 *
 * Linux divides CPU time among sessions first (see autogroups in sched(7)), and each node has its own session. So a
 * script yields to nodes only if it is `idle`, which runs it in a separate session with a low priority.
 */
export type Priority = "first" | "behind" | "idle";

export type Step = { readonly script: string; readonly priority: Priority };

export type StepResult = {
  readonly script: string;
  readonly isPassed: boolean;
  /** For example "exit code 1" or "signal SIGKILL". */
  readonly exitDescription: string;
  readonly seconds: number;
  /** Standard output and standard error, without the events. */
  readonly lines: readonly string[];
  readonly failures: readonly Failure[];
};

const niceness = {
  // Not the lowest priority: next to one busy program, the script would then get 1/70 of a core, and tests would time
  // out.
  behind: 5,
  idle: constants.priority.PRIORITY_LOW,
};
/** Gives the session a tenth of a node's CPU share. With less, Vitest might time out while starting a worker. */
const idleSessionNiceness = "10";
/**
 * How long output is still read after a script has exited. Processes that it left behind may hold its pipes open
 * forever.
 */
const drainMsMax = 5_000;

export async function runStep(
  { script, priority }: Step,
  onEvent: (event: StepEvent) => void,
): Promise<StepResult> {
  const startedMs = performance.now();
  const child = spawn("npm", ["run", script], {
    stdio: ["ignore", "pipe", "pipe"],
    detached: priority === "idle",
    env: { ...process.env, [eventsVariable]: "true" },
  });
  lowerPriority(child, priority);
  const lines: string[] = [];
  const failures: Failure[] = [];
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on("line", (line) => {
      const event = parseEvent(line);
      if (event === null) lines.push(line);
      else onEvent(event);
      if (event?.kind === "failure") failures.push(event.failure);
    });
  }
  child.once("exit", () => {
    setTimeout(() => {
      child.stdout.destroy();
      child.stderr.destroy();
    }, drainMsMax).unref();
  });
  await once(child, "close");
  const { exitCode, signalCode } = child;
  return {
    script,
    isPassed: exitCode === 0,
    exitDescription: signalCode === null ? `exit code ${exitCode}` : `signal ${signalCode}`,
    seconds: (performance.now() - startedMs) / 1_000,
    lines,
    failures,
  };
}

function lowerPriority(child: ChildProcess, priority: Priority): void {
  const { pid } = child;
  if (pid === undefined || priority === "first") return;
  // Only root may raise a priority.
  if (niceness[priority] > getPriority()) setPriority(pid, niceness[priority]);
  if (priority !== "idle") return;
  // Without autogroups there is no such file, and the priority of the process is enough.
  writeFile(`/proc/${pid}/autogroup`, idleSessionNiceness).catch(() => undefined);
  // The script runs in a separate session, which gets no signals from the terminal, so forward them.
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.once(signal, () => {
      if (child.exitCode === null && child.signalCode === null) process.kill(-pid, signal);
      process.kill(process.pid, signal);
    });
  }
}
