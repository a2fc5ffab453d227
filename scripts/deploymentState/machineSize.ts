/** The size of a member's CVM, which must hold what the deployment's limits allow. */
import { mebibyte, readSize } from "../../node/src/config/sizes.ts";
import type { Deployment } from "./deployment.ts";

const gibibyte = 1_024 * mebibyte;
const gibibytesMin = { memory: 4, disk: 20 };
/** Memory for dstack's kernel and Docker, and disk space for images and the log. */
const guestBytes = { memory: 512 * mebibyte, disk: 4 * gibibyte };
/** The files may take twice the size of the live values, and a lagging member downloads a second copy of them. */
const diskBytesPerQuotaByte = 4;

/** The memory of a node in a CVM of the default size. */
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

type SizedDeployment = Pick<Deployment, "values" | "furtherServices">;

export const phalaGibibytesMin = 2;

/**
 * A low limit chooses Phala Cloud's smallest machine, but only for a node that is alone in its CVM. Otherwise the limit
 * is low to leave room for the other containers.
 *
 * @returns whole GiB
 */
export function choosePhalaMemory({ values, furtherServices }: SizedDeployment): number {
  const { NODE_MEMORY_LIMIT: limit = "", DOCKER_SOCKET: socket = "" } = values;
  const isAlone = furtherServices === undefined && socket === "";
  const memoryBytes = (readSize(limit) ?? smallestNodeBytes) + guestBytes.memory;
  return isAlone && memoryBytes <= phalaGibibytesMin * gibibyte
    ? phalaGibibytesMin
    : chooseMachineSize(values).memory;
}

/** Phala Cloud's instance types, with their memory in GiB. */
const phalaInstanceTypes = [
  ["tdx.small", phalaGibibytesMin],
  ["tdx.medium", 4],
  ["tdx.large", 8],
  ["tdx.xlarge", 16],
  ["tdx.2xlarge", 32],
  ["tdx.4xlarge", 64],
] as const;

/** Returns the smallest type with enough memory, or else the largest. */
export function choosePhalaInstanceType(deployment: SizedDeployment): string {
  const memoryGibibytes = choosePhalaMemory(deployment);
  return phalaInstanceTypes.find(([, memory]) => memory >= memoryGibibytes)?.[0] ?? "tdx.8xlarge";
}
