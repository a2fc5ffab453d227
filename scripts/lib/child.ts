/** One child process whose output goes to a log file. */
import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, openSync } from "node:fs";
import { StartError } from "./failure.ts";
import { identifyProcess, type ProcessIdentity } from "./identity.ts";

export type Command = {
  readonly program: string;
  readonly args: readonly string[];
  /** Variables in addition to this process's own environment. */
  readonly env: Readonly<Record<string, string>>;
  /** false: the process gets only the variables in `env`. */
  readonly inheritsEnv?: boolean;
  readonly logFile: string;
};

export type ExitStatus = { readonly code: number | null; readonly signal: NodeJS.Signals | null };

export type Child = {
  readonly identity: ProcessIdentity;
  /** Resolves once the process has exited; never rejects. */
  readonly exited: Promise<ExitStatus>;
  /** How the process ended; `null` while it runs. */
  exitStatus(): ExitStatus | null;
  signal(signal: NodeJS.Signals): void;
};

/** @throws StartError if the program cannot be run */
export async function run(command: Command): Promise<Child> {
  const log = openSync(command.logFile, "a");
  try {
    const child = spawn(command.program, command.args, {
      env: command.inheritsEnv === false ? command.env : { ...process.env, ...command.env },
      stdio: ["ignore", log, log],
      // The child has its own process group, so Ctrl-C in a terminal reaches only the parent, which then stops
      // everything in order.
      detached: true,
    });
    return await waitForSpawn(child, command);
  } finally {
    closeSync(log);
  }
}

function waitForSpawn(child: ChildProcess, command: Command): Promise<Child> {
  let exitStatus: ExitStatus | null = null;
  const exited = new Promise<ExitStatus>((resolve) => {
    child.once("exit", (code, signal) => {
      exitStatus = { code, signal };
      resolve(exitStatus);
    });
  });
  return new Promise((resolve, reject) => {
    child.once("error", (error) => {
      reject(new StartError(`cannot run ${command.program}: ${error.message}`, { cause: error }));
    });
    child.once("spawn", () => {
      const pid = child.pid ?? 0;
      resolve({
        identity: identifyProcess(pid) ?? { pid, bornAt: "ended at once" },
        exited,
        exitStatus: () => exitStatus,
        signal: (signal) => {
          // The child handle knows whether the process has exited, and the pid cannot be reused until then.
          if (exitStatus === null) child.kill(signal);
        },
      });
    });
  });
}

export function describeExit({ code, signal }: ExitStatus): string {
  return signal === null ? `exited with code ${code}` : `was killed by ${signal}`;
}
