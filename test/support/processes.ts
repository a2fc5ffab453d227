/** Real processes for tests. They are ready once they write a certain line, and are stopped by their pid. */
import { type ChildProcess, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { createInterface } from "node:readline";

export type RunningProcess = {
  readonly pid: number;
  /** The line of standard output that showed that the process was ready. */
  readonly readyLine: string;
  /** The last lines that the process has written. */
  output(): string;
  /** Resolves once the process has ended. */
  stop(signal?: NodeJS.Signals): Promise<void>;
};

const linesKept = 200;

/**
 * Resolves once the process writes a line that `ready` matches.
 *
 * @throws Error with the process's output if it ends before that
 */
export async function startProcess(options: {
  readonly command: string;
  readonly args: readonly string[];
  readonly ready: RegExp;
  readonly env?: NodeJS.ProcessEnv;
  /** By default the user who runs the test. */
  readonly user?: { readonly uid?: number; readonly gid?: number };
}): Promise<RunningProcess> {
  const { command, args, ready, env = {}, user = {} } = options;
  const child = spawn(command, args, {
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, ...env },
    ...user,
  });
  // If the set-up of a test file fails, nothing else stops the processes that it started.
  const kill = () => child.kill("SIGKILL");
  process.once("exit", kill);
  child.once("exit", () => process.off("exit", kill));
  const lines: string[] = [];
  const readyLine = await new Promise<string>((resolve, reject) => {
    child.once("error", reject);
    child.once("exit", (code, signal) => {
      const end = `${command} ended (${code ?? signal}) before it was ready`;
      reject(new Error([end, ...lines].join("\n")));
    });
    for (const stream of [child.stdout, child.stderr]) {
      createInterface({ input: stream }).on("line", (line) => {
        lines.push(line);
        if (lines.length > linesKept) lines.shift();
        if (ready.test(line)) resolve(line);
      });
    }
  });
  return {
    pid: child.pid ?? 0,
    readyLine,
    output: () => lines.join("\n"),
    stop: (signal = "SIGTERM") => end(child, signal),
  };
}

/** Below the ports that the kernel hands out by itself, and below the blocks of `findBasePort`. */
const [portMin, portMax] = [11_000, 15_999];

/**
 * A free TCP port of 127.0.0.1 that no other test gets while this process lives. The UDP port with the same number is
 * the lock.
 */
export async function freePort(): Promise<number> {
  for (let attempt = 0; attempt < 1_000; attempt += 1) {
    const port = randomInt(portMin, portMax + 1);
    const lock = createSocket("udp4").bind(port, "127.0.0.1").unref();
    const server = createServer();
    try {
      await once(lock, "listening");
      await once(server.listen(port, "127.0.0.1"), "listening");
      await once(server.close(), "close");
      return port;
    } catch (error) {
      lock.close();
      if ((error as NodeJS.ErrnoException).code !== "EADDRINUSE") throw error;
    }
  }
  throw new Error(`no free port between ${portMin} and ${portMax}`);
}

async function end(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const gone = once(child, "exit");
  child.kill(signal);
  await gone;
}
