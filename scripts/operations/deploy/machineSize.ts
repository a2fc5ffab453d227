/** The size of a member's CVM, which must hold what the deployment's limits allow. */
import { mebibyte, readSize } from "../../../node/src/config/sizes.ts";
import type { Deployment } from "./deployment.ts";

const gibibyte = 1_024 * mebibyte;
const leastGibibytes = { memory: 4, disk: 20 };
/** For dstack's kernel and Docker, and for images and the log. */
const guestBytes = { memory: 512 * mebibyte, disk: 4 * gibibyte };
/** Files may take twice the live values, and a member that lags fetches a second set. */
const diskBytesPerQuotaByte = 4;

/** @returns whole GiB */
export function chooseMachineSize(values: Deployment["values"]): typeof leastGibibytes {
  const { NODE_MEMORY_LIMIT: limit = "", STORE_DISK_QUOTA: quota = "" } = values;
  const memoryBytes = (readSize(limit) ?? 0) + guestBytes.memory;
  const diskBytes = diskBytesPerQuotaByte * (readSize(quota) ?? 0) + guestBytes.disk;
  return {
    memory: Math.max(leastGibibytes.memory, Math.ceil(memoryBytes / gibibyte)),
    disk: Math.max(leastGibibytes.disk, Math.ceil(diskBytes / gibibyte)),
  };
}
