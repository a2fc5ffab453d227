/** Writes the development root certificate to a file, for verifiers that are configured to trust it. */
import { mkdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { writeDurably } from "../../node/src/lib/durableFile.ts";

export function rootFilePath(socketDir: string): string {
  return join(socketDir, "attestation-root.pem");
}

/**
 * Writes `pem` unless the file already contains it. The write is atomic, even if several simulators start in the same
 * folder.
 */
export async function writeRootFile(socketDir: string, pem: string): Promise<void> {
  const path = rootFilePath(socketDir);
  const existingPem = await readFile(path, "utf8").catch(nullIfMissing);
  if (existingPem === pem) return;
  await mkdir(socketDir, { recursive: true });
  await writeDurably(path, pem);
}

function nullIfMissing(error: NodeJS.ErrnoException): null {
  if (error.code === "ENOENT") return null;
  throw error;
}
