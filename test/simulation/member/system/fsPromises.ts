/** The part of `node:fs/promises` that the journal uses: it creates its directory, and syncs it. */
import { promisify } from "node:util";
import { systemError } from "./disk.ts";
import { fsyncSync, inThreadPool, openSync } from "./fs.ts";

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

export async function mkdir(path: string): Promise<void> {
  throw systemError("EEXIST", "mkdir", path);
}

export async function chmod(): Promise<void> {}
