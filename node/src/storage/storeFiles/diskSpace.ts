/** The free space on the data directory's disk. */
import { statfs } from "node:fs/promises";
import { isSystemError } from "../faults.ts";

export type DiskSpace = { readonly freeBytes: number; readonly capacityBytes: number };

/** Some seconds of writes, two segments of the journal, and a file of values that cleaning fills. */
const reserveBytesMax = 268_435_456;
const reserveShareMax = 1 / 8;

/** A disk whose size cannot be read counts as large: its writes will show whether it has room. */
export async function readDiskSpace(directory: string): Promise<DiskSpace> {
  try {
    const { bavail, blocks, bsize } = await statfs(directory);
    if (blocks > 0) return { freeBytes: bavail * bsize, capacityBytes: blocks * bsize };
  } catch (error) {
    if (!isSystemError(error)) throw error;
  }
  return { freeBytes: Number.POSITIVE_INFINITY, capacityBytes: Number.POSITIVE_INFINITY };
}

/** Deleting keys and freeing their files needs the reserve, and room for a second index. */
export function hasRoom({ freeBytes, capacityBytes }: DiskSpace, indexBytes: number): boolean {
  return freeBytes >= Math.min(reserveBytesMax, capacityBytes * reserveShareMax) + indexBytes;
}
