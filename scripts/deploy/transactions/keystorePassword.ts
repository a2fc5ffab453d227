/**
 * Asks for a keystore's password once, where `cast` would ask for each signature. `cast` reads a password only from its
 * command line, which all users can see, or from a regular file. So it gets a file in memory that has no name.
 */
import { randomUUID } from "node:crypto";
import { existsSync, openSync, unlinkSync, writeSync } from "node:fs";
import { join } from "node:path";
import { askSecret } from "../../lib/askSecret.ts";

const memoryFolder = "/dev/shm";
const passwordFiles = new Map<string, Promise<number | null>>();

/** @returns a file descriptor, which stays open; null if `cast` has to ask, as on macOS */
export function openPasswordFile(keystore: string): Promise<number | null> {
  return passwordFiles.getOrInsertComputed(keystore, () => askAndSave());
}

async function askAndSave(): Promise<number | null> {
  if (!existsSync(memoryFolder)) return null;
  const password = await askSecret("Keystore password: ");
  // `cast` drops the blanks at the end of a file.
  if (password === null || password !== password.trimEnd()) return null;
  return saveInMemory(password);
}

/** @returns a file descriptor, which stays open; null on a system without a folder in memory */
export function saveInMemory(password: string): number | null {
  if (!existsSync(memoryFolder)) return null;
  const path = join(memoryFolder, randomUUID());
  const descriptor = openSync(path, "wx+", 0o600);
  unlinkSync(path);
  writeSync(descriptor, password, 0);
  return descriptor;
}
