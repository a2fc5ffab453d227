/** Asks the system for this process's limits, and chooses the store's quotas from them. */
import { statfs } from "node:fs/promises";
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import type { Config } from "../config/config.ts";
import { chooseQuotas, type Quotas } from "../config/quotas.ts";
import type { Log } from "../runtime/ports.ts";

/** The data directory must exist. @throws QuotaError */
export async function findQuotas(config: Config, log: Log): Promise<Quotas> {
  // Some file systems do not implement this call.
  const disk = await statfs(config.dataDir).catch(() => null);
  const quotas = chooseQuotas(config, {
    containerBytes: process.constrainedMemory(),
    machineBytes: totalmem(),
    heapLimitBytes: getHeapStatistics().heap_size_limit,
    diskBytes: disk === null ? 0 : disk.blocks * disk.bsize,
  });
  const { memoryBytes: memoryQuotaBytes, diskBytes: diskQuotaBytes, memoryLimitBytes } = quotas;
  log.info({ memoryQuotaBytes, diskQuotaBytes, memoryLimitBytes }, "the store's quotas are set");
  for (const warning of quotas.warnings) log.warn({}, warning);
  return quotas;
}
