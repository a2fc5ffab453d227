/**
 * The mark of a disk that has lost data. It stays until the member has rejoined (protocol.md, 3.10).
 *
 * Each problem that recovery finds is recorded as an empty file, `lost-data.<hash of the finding>.<random>`. An empty
 * file cannot be torn or damaged, and usually fits on a full disk. The same finding at the next start adds no file. The
 * mark's id is a hash of all these names, so any further damage changes it, and so does the same damage after a rejoin.
 */
import { createHash, randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import type { Disk } from "./disk.ts";
import { toStorageError, withStorageErrors } from "./faults.ts";

const markName = /^lost-data\.[0-9a-f]{16}\.[0-9a-f]{16}$/;

/**
 * Resolves once the finding is durable. Call it before the damaged data is moved or removed.
 *
 * @param finding describes the damage; the same damage must always give the same text
 * @throws StorageError storage.unusable
 */
export async function markDamage(disk: Disk, directory: string, finding: string): Promise<void> {
  const prefix = `lost-data.${shortHash(finding)}.`;
  const existingName = listMarks(directory).find((name) => name.startsWith(prefix));
  const path = join(directory, existingName ?? prefix + randomBytes(8).toString("hex"));
  try {
    // An existing file is opened too, because the process that created it may have ended before its name was durable.
    const file = await disk.open(path, "keep");
    await file.close();
  } catch (error) {
    throw toStorageError(path, error);
  }
}

/** @returns 16 hex digits; null if the disk is not marked @throws StorageError storage.unusable */
export function readDamageId(directory: string): string | null {
  const names = listMarks(directory);
  return names.length === 0 ? null : shortHash(names.join());
}

/** Resolves once the mark is durably gone. After a rejection, call it again. */
export async function clearDamageMark(disk: Disk, directory: string): Promise<void> {
  const cleared = join(directory, "lost-data.cleared");
  for (const name of readdirSync(directory).filter((fileName) => markName.test(fileName))) {
    // Only a rename is durable: a file that was merely removed may be back after a power failure.
    await disk.rename(join(directory, name), cleared);
    await disk.remove(cleared);
  }
}

function listMarks(directory: string): string[] {
  const names = withStorageErrors(directory, () => readdirSync(directory));
  return names.filter((name) => markName.test(name)).sort();
}

function shortHash(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 16);
}
