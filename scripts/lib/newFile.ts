/** Writes a file that gets its name only once it is complete and durable, so that nobody takes a part for the whole. */
import { randomBytes } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { open, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { pipeline } from "node:stream/promises";
import { UsageError } from "./command.ts";
import { describeError } from "./failure.ts";

const stopSignals = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/**
 * Only the file's owner may read it. After a failure or a signal nothing is left; after SIGKILL or a power cut, a hidden
 * file whose name ends in `.partial` is.
 *
 * @throws UsageError if the file exists, or cannot be created; Error if it cannot be written
 */
export async function writeNewFile(
  file: string,
  content: AsyncIterable<string | Uint8Array>,
): Promise<void> {
  requireUnused(file);
  const partial = join(dirname(file), `.${randomBytes(6).toString("hex")}.partial`);
  const explain = (error: unknown) => describeError(error).replace(partial, file);
  const handle = await open(partial, "wx", 0o600).catch((error: unknown) => {
    throw new UsageError(`expected a new file: ${explain(error).replace(/; expected .*/, "")}`);
  });
  const removeAndExit = (signal: NodeJS.Signals): void => {
    rmSync(partial, { force: true });
    process.kill(process.pid, signal);
  };
  for (const signal of stopSignals) process.once(signal, removeAndExit);
  try {
    await pipeline(content, handle.createWriteStream({ flush: true }));
    requireUnused(file);
    await rename(partial, file);
  } catch (error) {
    await rm(partial, { force: true });
    const { syscall } = error as NodeJS.ErrnoException;
    throw syscall === undefined ? error : new Error(`cannot write ${file}: ${explain(error)}`);
  } finally {
    for (const signal of stopSignals) process.off(signal, removeAndExit);
  }
}

/** @throws UsageError */
export function requireUnused(file: string): void {
  if (existsSync(file)) throw new UsageError(`expected a new file: ${file}: it already exists`);
}
