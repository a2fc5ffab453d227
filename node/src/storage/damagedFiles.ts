/** Keeps damaged files for later analysis, under a name that nothing reads. */
import { constants, copyFileSync, existsSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { Log } from "../runtime/ports.ts";
import type { Disk } from "./disk.ts";
import { isSystemError } from "./faults.ts";

export function moveAside(path: string): void {
  renameSync(path, findFreeName(path));
}

/** @returns false when the system refuses, usually because the disk is full */
export function copyAside(path: string, log: Log): boolean {
  const copy = findFreeName(path);
  try {
    copyFileSync(path, copy, constants.COPYFILE_FICLONE);
    return true;
  } catch (error) {
    if (!isSystemError(error)) throw error;
    rmSync(copy, { force: true });
    log.warn({ file: path, error }, "could not copy the damaged file; leaving it in place");
    return false;
  }
}

export async function removeDamagedFiles(disk: Disk, directory: string): Promise<void> {
  for (const name of readdirSync(directory))
    if (/\.damaged(\.\d+)?$/.test(name)) await disk.remove(join(directory, name));
}

function findFreeName(path: string): string {
  let name = `${path}.damaged`;
  for (let copies = 2; existsSync(name); copies += 1) name = `${path}.damaged.${copies}`;
  return name;
}
