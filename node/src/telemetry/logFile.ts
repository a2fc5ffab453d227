/**
 * A copy of the log in `LOG_DIR`: two files of bounded size, which only the node's user can read.
 *
 * Each line is written before the call returns, so the last ones of a node that ends are there. pino's rotating
 * transports write later, from a thread of their own.
 */
import { appendFileSync, existsSync, mkdirSync, renameSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { getErrorMessage } from "../errors.ts";

const fileBytesMax = 10 * 1_024 * 1_024;

/**
 * No file stays open, so other programs may move or delete the files at any time.
 *
 * @returns a function that appends a line. It returns a warning for the first of the lines that it loses in a row.
 */
export function createLogFileWriter(folder: string, bytesMax = fileBytesMax) {
  const file = join(folder, "node.log");
  let isFailing = false;

  return (line: string): string | null => {
    try {
      const bytes = statSync(file, { throwIfNoEntry: false })?.size;
      if (bytes === undefined) makeFolderSync(resolve(folder));
      else if (bytes + Buffer.byteLength(line) > bytesMax) {
        renameSync(file, join(folder, "node.previous.log"));
      }
      appendFileSync(file, line, { mode: 0o600 });
      isFailing = false;
      return null;
    } catch (error) {
      if (isFailing) return null;
      isFailing = true;
      return `LOG_DIR: expected a directory that this user can write; until then the log goes to standard output alone: ${getErrorMessage(error)}`;
    }
  };
}

/** Folder by folder, for the reason that `makeFolder` gives. */
function makeFolderSync(folder: string): void {
  if (existsSync(folder)) return;
  makeFolderSync(dirname(folder));
  mkdirSync(folder, 0o700);
}
