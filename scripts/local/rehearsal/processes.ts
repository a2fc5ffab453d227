/**
 * The processes of a rehearsal. They inherit nothing from the user's environment, which may name a real chain,
 * cluster or proxy.
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { compileCacheEnvironment } from "../../lib/compileCache.ts";
import { createSupervisor } from "../../lib/supervisor.ts";
import { printError } from "../../lib/terminal.ts";
import { pollUntil } from "../../lib/wait.ts";
import type { Programs } from "../programs.ts";

type Variables = Readonly<Record<string, string>>;

/** `code` is null if the process was killed. */
export type Exit = { readonly code: number | null; readonly output: string };

export type Processes = {
  readonly programs: Programs;
  /** Starts a process that keeps running, and writes its output to a log with its name. */
  start(
    name: string,
    args: readonly string[],
    options?: {
      readonly env: Variables;
      readonly restartsOnFailure?: boolean;
      /** By default, Node.js. */
      readonly program?: string;
    },
  ): Promise<void>;
  /** Runs a process until it exits, or until the time limit. */
  run(args: readonly string[], env?: Variables): Promise<Exit>;
  /** Polls until `findProblem` returns null. @throws Error if the process exits, or the problem lasts */
  waitFor(name: string, findProblem: () => Promise<string | null>): Promise<void>;
  stop(name: string): Promise<void>;
  /** @returns null if it does not run */
  findPid(name: string): number | null;
  /** After SIGKILL it is not restarted. @throws StartError if it does not run */
  signal(name: string, signal: "SIGKILL" | "SIGSTOP" | "SIGCONT"): void;
  /** Kills all processes, and refuses to start more. */
  close(): Promise<void>;
};

const waitMsMax = 120_000;
/** As `stop_grace_period` in the compose file. */
const stopGraceMs = 10_000;

export function createProcesses(programs: Programs, logDir: string): Processes {
  const supervisor = createSupervisor({ onProcessesChanged: () => undefined, report: printError });
  const closed = new AbortController();
  const getLogFile = (name: string) => join(logDir, `${name}.log`);
  return {
    programs,
    start(name, args, options) {
      const env = { ...compileCacheEnvironment, ...options?.env };
      const logFile = getLogFile(name);
      const program = options?.program ?? programs.node;
      const command = { program, args, env, inheritsEnv: false, logFile };
      return supervisor.start({
        name,
        command,
        restartCode: null,
        restartsOnFailure: options?.restartsOnFailure ?? false,
      });
    },
    run(args, env) {
      const options = {
        // Nobody sees the output before the end, and callers take its last line for the result.
        env: { ...compileCacheEnvironment, DSTACK_CLUSTER_PROGRESS: "off", ...env },
        signal: closed.signal,
        timeout: waitMsMax,
        killSignal: "SIGKILL",
      } as const;
      return new Promise((resolve) => {
        const child = execFile(programs.node, args, options, (_, stdout, stderr) =>
          resolve({ code: child.exitCode, output: `${stdout}${stderr}`.trimEnd() }),
        );
      });
    },
    async waitFor(name, findProblem) {
      let problem: string | null = null;
      const isSolved = await pollUntil(async () => {
        supervisor.requireRunning(name);
        problem = await findProblem();
        return problem === null;
      }, waitMsMax);
      if (isSolved) return;
      throw new Error(
        `${name} is not ready after ${waitMsMax / 1_000} s: ${problem}; its log is ${getLogFile(name)}`,
      );
    },
    stop: (name) => supervisor.stop([name], stopGraceMs),
    findPid: (name) => supervisor.processes().find((each) => each.name === name)?.pid ?? null,
    signal: supervisor.signal,
    async close() {
      closed.abort();
      supervisor.close();
      await supervisor.stop(
        supervisor.processes().map(({ name }) => name),
        0,
      );
    },
  };
}
