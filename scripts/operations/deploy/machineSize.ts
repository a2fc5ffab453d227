/** The size of a member's CVM, which must hold what the deployment's limits allow. */
import { mebibyte, readSize } from "../../../node/src/config/sizes.ts";
import type { Deployment } from "./deployment.ts";

const gibibyte = 1_024 * mebibyte;
const gibibytesMin = { memory: 4, disk: 20 };
/** Memory for dstack's kernel and Docker, and disk space for images and the log. */
const guestBytes = { memory: 512 * mebibyte, disk: 4 * gibibyte };
/** The files may take twice the size of the live values, and a lagging member downloads a second copy of them. */
const diskBytesPerQuotaByte = 4;

/** The memory of a node in the smallest CVM. */
export const smallestNodeBytes = gibibytesMin.memory * gibibyte - guestBytes.memory;

/** @returns whole GiB */
export function chooseMachineSize(values: Deployment["values"]): typeof gibibytesMin {
  const { NODE_MEMORY_LIMIT: limit = "", STORE_DISK_QUOTA: quota = "" } = values;
  const memoryBytes = (readSize(limit) ?? 0) + guestBytes.memory;
  const diskBytes = diskBytesPerQuotaByte * (readSize(quota) ?? 0) + guestBytes.disk;
  return {
    memory: Math.max(gibibytesMin.memory, Math.ceil(memoryBytes / gibibyte)),
    disk: Math.max(gibibytesMin.disk, Math.ceil(diskBytes / gibibyte)),
  };
}

/** Phala Cloud's instance types, with their memory in GiB. */
const phalaInstanceTypes = [
  ["tdx.medium", 4],
  ["tdx.large", 8],
  ["tdx.xlarge", 16],
  ["tdx.2xlarge", 32],
  ["tdx.4xlarge", 64],
] as const;

/** Returns the smallest type with that much memory, or else the largest. */
export function choosePhalaInstanceType(memoryGibibytes: number): string {
  return phalaInstanceTypes.find(([, memory]) => memory >= memoryGibibytes)?.[0] ?? "tdx.8xlarge";
}
