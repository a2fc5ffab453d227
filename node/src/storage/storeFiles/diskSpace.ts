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

/** Deleting keys and freeing their files needs this much space, and room for a second index. */
export function measureReserve({ capacityBytes }: DiskSpace): number {
  return Math.min(reserveBytesMax, capacityBytes * reserveShareMax);
}
