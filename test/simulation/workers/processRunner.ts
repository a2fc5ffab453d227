/** Runs scripts that need much processor time, each in a separate process. */
import { execFile } from "node:child_process";
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { compileCacheEnvironment } from "../../../scripts/lib/compileCache.ts";

/** Maximum number of processes at a time: each takes up to a gigabyte of memory. */
export const processCount = Math.min(availableParallelism(), 2);

/** Searches make many short-lived objects, and keep all processors busy: further threads would only add work. */
export const searchFlags = [
  "--single-threaded-gc",
  "--initial-old-space-size=256",
  "--min-semi-space-size=32",
  "--max-semi-space-size=32",
];

/**
 * Runs a script with one argument, and reads the JSON that it prints.
 *
 * @throws Error with the process's output if it fails
 */
export type RunInProcess<Result> = (argument: string) => Promise<Result>;

export function createProcessRunner<Result>(script: URL): RunInProcess<Result> {
  const waiting: (() => void)[] = [];
  let free = processCount;
  return async (argument) => {
    if (free > 0) free -= 1;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      const command = [...searchFlags, fileURLToPath(script), argument];
      const { stdout } = await promisify(execFile)(process.execPath, command, {
        env: { ...process.env, ...compileCacheEnvironment },
      });
      return JSON.parse(stdout) as Result;
    } finally {
      const next = waiting.shift();
      if (next === undefined) free += 1;
      else next();
    }
  };
}
