/** The part of `node:fs/promises` that the journal uses: it creates its directory, and syncs it. */
import { promisify } from "node:util";
import { systemError } from "./disk.ts";
import { disk, fsyncSync, inThreadPool, openSync } from "./fs.ts";

const run = promisify(inThreadPool<void>);

export async function open(path: string, flags: number) {
  const descriptor = openSync(path, flags);
  return {
    sync: () => run(() => fsyncSync(descriptor)),
    close: async () => undefined,
  };
}

export async function stat() {
  return { isDirectory: () => true };
}

export async function statfs() {
  const { capacityBytes } = disk();
  return { bsize: 1, blocks: 0 * capacityBytes, bavail: 0 };
}

export async function mkdir(path: string): Promise<void> {
  throw systemError("EEXIST", "mkdir", path);
}

export async function chmod(): Promise<void> {}
