/** The part of `node:fs/promises` that the journal uses: it creates and syncs its directory, and asks for room. */
import { promisify } from "node:util";
import { disk, fsyncSync, inThreadPool, openSync } from "./fs.ts";
import { nowMs } from "./scheduler.ts";

const run = promisify(inThreadPool<void>);

export async function open(path: string, flags: number) {
  const descriptor = openSync(path, flags);
  return {
    sync: () => run(() => fsyncSync(descriptor)),
    close: async () => undefined,
  };
}

export async function statfs() {
  await run(() => undefined);
  const own = disk();
  const capacityBytes = Math.max(1, Math.min(own.capacityBytes, 2 ** 40));
  if (own.isNearlyFull()) own.nearlyFullMs = nowMs();
  if (Number.isFinite(own.capacityBytes)) own.smallMs = nowMs();
  const bavail = Math.max(0, capacityBytes - own.usedBytes());
  return { bsize: 1, blocks: capacityBytes + own.foreignBytes, bavail };
}

/** The directory always exists. */
export async function mkdir(): Promise<void> {}

export async function chmod(): Promise<void> {}
