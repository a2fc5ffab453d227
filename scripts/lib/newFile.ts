/** Writes a file that gets its name only once it is complete and durable, so that nobody takes a part for the whole. */
import { existsSync, rmSync } from "node:fs";
import { choosePartialPath, writeDurably } from "../../node/src/lib/durableFile.ts";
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
  const partialPath = choosePartialPath(file);
  const removeAndExit = (signal: NodeJS.Signals): void => {
    rmSync(partialPath, { force: true });
    process.kill(process.pid, signal);
  };
  for (const signal of stopSignals) process.once(signal, removeAndExit);
  try {
    await writeDurably(file, content, { mode: 0o600, mustBeNew: true, partialPath });
  } catch (error) {
    const { syscall, path } = error as NodeJS.ErrnoException;
    if (syscall === "link") requireUnused(file);
    if (syscall === "open" && path === file)
      throw new UsageError(
        `expected a new file: ${describeError(error).replace(/; expected .*/, "")}`,
      );
    throw syscall === undefined
      ? error
      : new Error(`cannot write ${file}: ${describeError(error)}`);
  } finally {
    for (const signal of stopSignals) process.off(signal, removeAndExit);
  }
}

/** @throws UsageError */
export function requireUnused(file: string): void {
  if (existsSync(file)) throw new UsageError(`expected a new file: ${file}: it already exists`);
}
