/**
 * Keeps the last signed checkpoint in the data directory: see runtime/backup/lastSigned.ts.
 *
 * Invariant: the log on an intact disk reaches the entry that this file names. The file is written only once that entry is
 * durable, and it is removed before the log is shortened on purpose. So a shorter log has lost entries.
 *
 * Format 2 is `maskedMagic`, followed by format 1 as a masked block (mask.ts). Only 0.7.0 wrote it, because its files had values.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { writeDurably } from "../lib/durableFile.ts";
import type { LastSignedFile } from "../runtime/backup/lastSigned.ts";
import { decodeSignedMark } from "../runtime/backup/lastSignedFile.ts";
import type { Disk } from "./disk.ts";
import { unmaskBlock } from "./mask.ts";

const fileName = "last-signed";
const maskedMagic = Buffer.from("dsc-sig2");

export function openLastSignedFile(directory: string): LastSignedFile {
  const path = join(directory, fileName);
  return {
    read() {
      try {
        const bytes = readFileSync(path);
        const isMasked = maskedMagic.equals(bytes.subarray(0, maskedMagic.length));
        return isMasked ? unmaskBlock(bytes.subarray(maskedMagic.length)) : bytes;
      } catch {
        // The member can serve without it, and writes it again at the next checkpoint.
        return null;
      }
    },
    write: (bytes) => writeDurably(path, bytes, { mode: 0o600, partialPath: `${path}.new` }),
  };
}

/**
 * @param last the log's last entry, or its snapshot's position
 * @returns the signed index, if the log ends before it; otherwise null
 */
export function findLostSignedIndex(
  directory: string,
  last: { readonly index: number; readonly timeMs?: number },
): number | null {
  const signed = decodeSignedMark(openLastSignedFile(directory).read() ?? new Uint8Array());
  if (signed === null || signed.index <= last.index) return null;
  // 0.4.0 kept the file when a cold start replaced the log. Such a log has an entry that is newer than the signed one.
  return (last.timeMs ?? 0) > signed.timeMs ? null : signed.index;
}

/** Durably removes the file if it names an entry after `index`. After a rejection, call it again. */
export async function forgetSignedAfter(
  disk: Disk,
  directory: string,
  index: number,
): Promise<void> {
  if (findLostSignedIndex(directory, { index }) === null) return;
  const obsolete = join(directory, `${fileName}.obsolete`);
  // Only a rename is durable: a file that was merely removed may be back after a power failure.
  await disk.rename(join(directory, fileName), obsolete);
  await disk.remove(obsolete);
}
