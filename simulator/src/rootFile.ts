/** The development root as a file, for verifiers that are configured to trust it. */
import { randomUUID } from "node:crypto";
import { readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { makeFolder } from "../../node/src/folder.ts";

export function rootFilePath(socketDir: string): string {
  return join(socketDir, "attestation-root.pem");
}

/**
 * Writes `pem` unless it is there already. A reader finds all of it or none, also while several
 * simulators start in one folder.
 */
export async function writeRootFile(socketDir: string, pem: string): Promise<void> {
  const path = rootFilePath(socketDir);
  const present = await readFile(path, "utf8").catch(nullIfMissing);
  if (present === pem) return;
  await makeFolder(socketDir);
  // The name has no process id: containers that share the folder may all have the same one.
  const partial = `${path}.${randomUUID()}`;
  await writeFile(partial, pem);
  await rename(partial, path);
}

function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === "ENOENT") return null;
  throw error;
}
