/**
 * A copy of the log in `LOG_DIR`: two files of bounded size, which only the node's user can read.
 *
 * Each line is written before the call returns, so the last lines are not lost when a node exits. pino's rotating
 * transports would write later, from a separate thread.
 */
import { appendFileSync, mkdirSync, renameSync, statSync } from "node:fs";
import { join } from "node:path";
import { getErrorMessage } from "../errors.ts";

export const logFileNames = { current: "node.log", previous: "node.previous.log" } as const;
const fileBytesMax = 10 * 1_024 * 1_024;

/**
 * No file stays open, so other programs may move or delete the files at any time.
 *
 * @returns a function that appends a line. If consecutive lines cannot be written, it returns a warning only for the
 * first of them.
 */
export function createLogFileWriter(folder: string, bytesMax = fileBytesMax) {
  const file = join(folder, logFileNames.current);
  let isFailing = false;

  return (line: string): string | null => {
    try {
      const bytes = statSync(file, { throwIfNoEntry: false })?.size;
      if (bytes === undefined) mkdirSync(folder, { recursive: true, mode: 0o700 });
      else if (bytes + Buffer.byteLength(line) > bytesMax) {
        renameSync(file, join(folder, logFileNames.previous));
      }
      appendFileSync(file, line, { mode: 0o600 });
      isFailing = false;
      return null;
    } catch (error) {
      if (isFailing) return null;
      isFailing = true;
      return `LOG_DIR: expected a directory that this user can write; until then, logs go only to standard output: ${getErrorMessage(error)}`;
    }
  };
}
