/**
 * The chain's state on disk, and a complete copy of it.
 *
 * anvil truncates its state file and rewrites it. If it is killed meanwhile, it leaves a torn
 * file, with which it would never start again.
 */
import { readFileSync, renameSync, statSync } from "node:fs";
import { open, rename } from "node:fs/promises";

const copyIntervalMs = 5_000;

/**
 * Replaces a torn state by the last complete copy. No anvil may run meanwhile.
 *
 * @returns what was done, for people; `null`: nothing
 */
export function repairChainState(stateFile: string): string | null {
  if (!exists(stateFile) || isIntact(stateFile)) return null;
  renameSync(stateFile, `${stateFile}.torn`);
  if (!isIntact(backupPath(stateFile))) return `${stateFile} was torn and there is no copy of it`;
  renameSync(backupPath(stateFile), stateFile);
  return `${stateFile} was torn; went back to the last copy of it`;
}

/** Copies the state at intervals, whenever it is complete. Returns a function that ends this. */
export function keepChainStateCopied(stateFile: string): () => void {
  let copying: Promise<void> = Promise.resolve();
  const timer = setInterval(() => {
    // A failed copy does no harm: the chain runs on the state itself.
    copying = copying.then(() => copyChainState(stateFile)).catch(() => undefined);
  }, copyIntervalMs);
  timer.unref();
  return () => clearInterval(timer);
}

/** Makes a new copy, unless the state is torn or missing. */
export async function copyChainState(stateFile: string): Promise<void> {
  if (!exists(stateFile)) return;
  const text = readFileSync(stateFile, "utf8");
  if (!isJson(text)) return;
  const next = `${backupPath(stateFile)}.next`;
  const file = await open(next, "w");
  try {
    await file.writeFile(text);
    await file.datasync();
  } finally {
    await file.close();
  }
  await rename(next, backupPath(stateFile));
}

function backupPath(stateFile: string): string {
  return `${stateFile}.copy`;
}

function exists(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false }) !== undefined;
}

function isIntact(path: string): boolean {
  return exists(path) && isJson(readFileSync(path, "utf8"));
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
