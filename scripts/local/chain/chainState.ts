/**
 * The chain's state file, and an intact backup of it.
 *
 * anvil truncates its state file and rewrites it. If it is killed meanwhile, it leaves a partially written (torn) file,
 * and then cannot start again.
 */
import { readFileSync, renameSync, statSync } from "node:fs";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";

const copyIntervalMs = 5_000;

/**
 * Replaces a torn state file with the last intact backup. anvil must not be running.
 *
 * @returns a description of the repair, or `null` if none was needed
 */
export function repairChainState(stateFile: string): string | null {
  if (!exists(stateFile) || isIntact(stateFile)) return null;
  renameSync(stateFile, `${stateFile}.torn`);
  if (!isIntact(backupPath(stateFile)))
    return `${stateFile} was only partly written, and there is no backup`;
  renameSync(backupPath(stateFile), stateFile);
  return `${stateFile} was only partly written; restored the last backup`;
}

/** Backs up the state periodically, whenever it is intact. Returns a function that stops the backups. */
export function startChainStateBackups(stateFile: string): () => void {
  let copying: Promise<void> = Promise.resolve();
  const timer = setInterval(() => {
    // A failed backup is harmless, because the chain uses the original file.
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
  await writeDurably(backupPath(stateFile), text, { partialPath: `${backupPath(stateFile)}.next` });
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
