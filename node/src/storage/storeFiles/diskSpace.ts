/** The free space on the data directory's disk. */
import { statfs } from "node:fs/promises";
import { isSystemError } from "../faults.ts";

export type DiskSpace = { readonly freeBytes: number; readonly capacityBytes: number };

/**
 * The reserve has room for a few seconds of writes, two journal segments, and one value file written by garbage
 * collection.
 */
const reserveBytesMax = 268_435_456;
const reserveShareMax = 1 / 8;

/** A disk whose size cannot be read counts as unlimited. Failing writes will show if it is full. */
export async function readDiskSpace(directory: string): Promise<DiskSpace> {
  try {
    const { bavail, blocks, bsize } = await statfs(directory);
    if (blocks > 0) return { freeBytes: bavail * bsize, capacityBytes: blocks * bsize };
  } catch (error) {
    if (!isSystemError(error)) throw error;
  }
  return { freeBytes: Number.POSITIVE_INFINITY, capacityBytes: Number.POSITIVE_INFINITY };
}

/**
 * Whether the disk has the reserve and room for a second index. Both are needed to delete keys and free their files.
 */
export function hasRoom({ freeBytes, capacityBytes }: DiskSpace, indexBytes: number): boolean {
  return freeBytes >= Math.min(reserveBytesMax, capacityBytes * reserveShareMax) + indexBytes;
}
