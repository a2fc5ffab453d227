/**
 * The store's quotas for memory and disk, which are derived from the limits of the container and the machine.
 *
 * Memory holds keys, hashes, small values and the services' tables. The memory quota counts one copy of this data. A
 * second copy exists while a snapshot from another member is read, and the garbage collector needs headroom on top of
 * both copies.
 */

import { ClusterError } from "../errors.ts";
import { storeShareOfHeap } from "../stateMachine/limits.ts";
import type { Config } from "./config.ts";
import { formatMebibytes, mebibyte } from "./sizes.ts";

/** What the process may use, as the system reports it. */
export type Resources = {
  /**
   * The memory limit of the process's cgroup. If there is no limit, this is 0 or a number far above the machine's
   * memory.
   */
  readonly containerBytes: number;
  readonly machineBytes: number;
  readonly heapLimitBytes: number;
  /** The capacity of the data directory's file system; 0 if it reports none. */
  readonly diskBytes: number;
};

export type Quotas = {
  readonly memoryBytes: number;
  /** Limits the live values in files. Infinite if the disk's capacity is unknown. */
  readonly diskBytes: number;
  /**
   * Limits the log entries that are retained for lagging members. A few times as much may accumulate during a snapshot.
   */
  readonly logBytes: number;
  /** The memory limit from which the memory quota is derived: the container's limit, or the machine's memory. */
  readonly memoryLimitBytes: number;
  readonly warnings: readonly string[];
};

export class QuotaError extends ClusterError<{ readonly code: "quota.unsafe" }> {}

/** Memory for the program, the log and buffers. */
const reservedBytes = 512 * mebibyte;
/** Peak memory for each byte that the quota counts. */
const peakFactor = 3.4;
/** The smallest memory quota, so that a node with too little memory still accepts some writes. */
const quotaBytesMin = 32 * mebibyte;
/** Below this limit even the smallest quota is not safe. */
export const memoryLimitBytesMin = 1_024 * mebibyte;
/**
 * The log quota is `share` of the memory above `thresholdBytes`, clamped between `minBytes` and `maxBytes`. Small nodes
 * retain less log, because the heap may take half of the memory, and freed buffers are not returned to the operating
 * system.
 */
const logQuotaRule = {
  minBytes: 8 * mebibyte,
  maxBytes: 64 * mebibyte,
  thresholdBytes: 768 * mebibyte,
  share: 1 / 16,
};
/** Files may take twice the size of the live data, and a lagging member fetches a second set of files. */
const shareOfDisk = 1 / 4;

/** @throws QuotaError if the configured memory quota is not safe */
export function chooseQuotas(
  config: Pick<Config, "storeMemoryQuotaBytes" | "storeDiskQuotaBytes">,
  { containerBytes, machineBytes, heapLimitBytes, diskBytes }: Resources,
): Quotas {
  const memoryLimitBytes = Math.min(...[containerBytes, machineBytes].filter((bytes) => bytes > 0));
  const problem = findMemoryQuotaProblem(
    config.storeMemoryQuotaBytes,
    memoryLimitBytes,
    heapLimitBytes,
  );
  if (problem !== null) throw new QuotaError({ code: "quota.unsafe" }, problem);
  const safeDiskBytes =
    diskBytes > 0 ? Math.floor(diskBytes * shareOfDisk) : Number.POSITIVE_INFINITY;
  const diskQuotaBytes = config.storeDiskQuotaBytes ?? safeDiskBytes;
  const warnings: string[] = [];
  if (memoryLimitBytes < memoryLimitBytesMin) {
    warnings.push(
      `this node has ${formatMebibytes(memoryLimitBytes)} of memory, and may run out of it under load; ` +
        `give it at least ${formatMebibytes(memoryLimitBytesMin)}`,
    );
  }
  if (diskQuotaBytes > safeDiskBytes) {
    warnings.push(
      `STORE_DISK_QUOTA is over a quarter of the disk's ${formatMebibytes(diskBytes)}, ` +
        "so the disk may be full before the quota is reached",
    );
  }
  return {
    memoryBytes: config.storeMemoryQuotaBytes ?? safeMemoryQuota(memoryLimitBytes, heapLimitBytes),
    diskBytes: diskQuotaBytes,
    logBytes: chooseLogBytes(memoryLimitBytes),
    memoryLimitBytes,
    warnings,
  };
}

/** @returns why this memory quota is not safe; null if it is, or if none is set */
export function findMemoryQuotaProblem(
  quotaBytes: number | null,
  memoryLimitBytes: number,
  heapLimitBytes: number,
): string | null {
  const safeBytes = safeMemoryQuota(memoryLimitBytes, heapLimitBytes);
  if (quotaBytes === null || quotaBytes <= safeBytes) return null;
  const reason =
    safeBytes === heapQuotaBytes(heapLimitBytes)
      ? `JavaScript's heap is limited to ${formatMebibytes(heapLimitBytes)}, and must hold the store twice. ` +
        "Lower the quota, or raise that limit with more memory or with --max-old-space-size in NODE_OPTIONS"
      : `With ${formatMebibytes(memoryLimitBytes)} of memory, a larger store could get the node killed. ` +
        "Lower the quota, or give the node more memory";
  const sizes = `at most ${formatMebibytes(safeBytes)}, got ${formatMebibytes(quotaBytes)}`;
  return `STORE_MEMORY_QUOTA: expected ${sizes}. ${reason}`;
}

function safeMemoryQuota(memoryLimitBytes: number, heapLimitBytes: number): number {
  const byMemory = Math.floor((memoryLimitBytes - reservedBytes) / peakFactor);
  return Math.min(heapQuotaBytes(heapLimitBytes), Math.max(byMemory, quotaBytesMin));
}

function chooseLogBytes(memoryLimitBytes: number): number {
  const { minBytes, maxBytes, thresholdBytes, share } = logQuotaRule;
  return Math.min(
    maxBytes,
    Math.max(minBytes, Math.floor((memoryLimitBytes - thresholdBytes) * share)),
  );
}

function heapQuotaBytes(heapLimitBytes: number): number {
  return Math.floor(heapLimitBytes * storeShareOfHeap);
}
