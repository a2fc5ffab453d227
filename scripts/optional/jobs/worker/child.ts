/** One process of a job. Only the end of its output is kept. */
import { spawn } from "node:child_process";
import type { ProgramExit } from "./program.ts";

export const outputBytesMax = 65_536;

export type JobProcess = {
  readonly pid: number | undefined;
  readonly ended: Promise<ProgramExit>;
  /** Taken from the last line that is a percentage and nothing else. */
  progress(): number | undefined;
  signal(signal: NodeJS.Signals): void;
};

/**
 * @param env must not include the job's variables, because variables can change the behaviour of the launched program
 * @param onOutput receives all output as it arrives
 */
export function spawnJobProcess(
  program: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  onOutput?: (text: string) => void,
): JobProcess {
  // Detached from this terminal, so that Ctrl-C reaches only the worker, which may still finish its jobs.
  const child = spawn(program, args, { env, detached: true, stdio: ["ignore", "pipe", "pipe"] });
  let output = Buffer.alloc(0);
  const appendOutput = (chunk: Buffer) => {
    output = Buffer.concat([output, chunk]).subarray(-outputBytesMax);
  };
  for (const stream of [child.stdout, child.stderr]) {
    const decoder = new TextDecoder();
    stream.on("data", (chunk: Buffer) => {
      appendOutput(chunk);
      onOutput?.(decoder.decode(chunk, { stream: true }));
    });
  }
  const ended = new Promise<ProgramExit>((resolve) => {
    child.once("error", ({ message }) => resolve({ exitCode: 127, output: message }));
    child.once("close", (exitCode) => resolve({ exitCode, output: output.toString("utf8") }));
  });
  return {
    pid: child.pid,
    ended,
    progress: () => parseProgress(output.toString("utf8")),
    signal: (signal) => void child.kill(signal),
  };
}

function parseProgress(output: string): number | undefined {
  const percent = [...output.matchAll(/^(100|\d{1,2}(?:\.\d+)?) ?%$/gm)].at(-1)?.[1];
  return percent === undefined ? undefined : Number(percent);
}
