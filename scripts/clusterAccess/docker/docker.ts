/** Runs the docker CLI. Returns its output, or throws an error with its message. */
import { spawn } from "node:child_process";
import { withProgress } from "../../lib/progress.ts";

/** Docker refused or failed. The message ends with its error output. */
export class DockerError extends Error {
  override readonly name = "DockerError";
}

export type DockerOptions = {
  /** Variables in addition to this process's own environment. */
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  /** Aborting this signal sends SIGTERM to the command, and the call then fails. */
  readonly signal?: AbortSignal;
};

export type DockerOutput = { readonly stdout: string; readonly stderr: string };

const errorLinesMax = 20;

/**
 * @returns the command's standard output
 * @throws DockerError naming the command, with the end of its error output
 */
export async function docker(
  args: readonly string[],
  options: DockerOptions = {},
): Promise<string> {
  return (await withProgress(`Running docker ${args[0]}`, dockerWithStderr(args, options))).stdout;
}

/**
 * Returns both standard output and standard error. Logs need both, because docker keeps a container's two streams
 * separate.
 *
 * @throws DockerError
 */
export function dockerWithStderr(
  args: readonly string[],
  { env = {}, cwd, signal }: DockerOptions = {},
): Promise<DockerOutput> {
  const child = spawn("docker", args, {
    env: { ...process.env, ...env },
    stdio: ["ignore", "pipe", "pipe"],
    // The command has its own process group, so Ctrl-C in a terminal reaches only this process, which then stops
    // everything in order.
    detached: true,
    ...(cwd === undefined ? {} : { cwd }),
    ...(signal === undefined ? {} : { signal }),
  });
  const [stdout, stderr] = [child.stdout, child.stderr].map((stream) => {
    const chunks: Buffer[] = [];
    stream.on("data", (chunk: Buffer) => chunks.push(chunk));
    return () => Buffer.concat(chunks).toString("utf8");
  }) as [() => string, () => string];
  return new Promise((resolve, reject) => {
    child.once("error", (error: NodeJS.ErrnoException) => reject(spawnError(args, error)));
    child.once("close", (code, exitSignal) => {
      if (code === 0) resolve({ stdout: stdout(), stderr: stderr() });
      else
        reject(new DockerError(describeFailure(args, stderr(), exitSignal ?? `exit code ${code}`)));
    });
  });
}

function spawnError(args: readonly string[], error: NodeJS.ErrnoException): DockerError {
  const reason = error.code === "ENOENT" ? "docker is not installed" : error.message;
  return new DockerError(`cannot run docker ${args[0]}: ${reason}`, { cause: error });
}

/** @param exitReason the exit code or signal, which is shown if the command printed no error */
export function describeFailure(
  args: readonly string[],
  stderr: string,
  exitReason: string,
): string {
  const lines = stderr
    .trimEnd()
    .split("\n")
    .filter((line) => line.trim() !== "");
  const errorOutput = lines.slice(-errorLinesMax).join("\n");
  return `docker ${args.join(" ")} failed: ${errorOutput === "" ? exitReason : errorOutput}`;
}
