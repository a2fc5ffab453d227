/**
 * A service that has reached its share must still be able to free space, and to finish its effects. Whether a command frees
 * space shows only after it has run. So such commands go on for as long as they have not grown the service by much in total.
 *
 * The totals are not replicated, so each leader allows that much again, until the store is far over its quota.
 */
import type { Tenant } from "../stateMachine/owners/rowKinds.ts";
import {
  measureShare,
  type StoreWithQuota,
  tenantShareMin,
} from "../stateMachine/owners/shares.ts";
import { measureMemory, measureTenantExcess } from "../stateMachine/quota.ts";

export type Overdraft = {
  /** Whether a command may run although the service has reached its share. */
  isAvailable(context: StoreWithQuota): boolean;
  /** Call this after each such command. */
  record(context: StoreWithQuota, addedBytes: number): void;
};

const fractionOfShare = 0.25;

export function createOverdraft(tenant: Tenant): Overdraft {
  let grownBytes = 0;
  return {
    isAvailable(context) {
      const { liveBytes, quotaBytes } = measureMemory(context.store, context.quota);
      if (liveBytes >= quotaBytes + measureTenantExcess(quotaBytes, "cleanUp")) return false;
      const shareBytes = measureShare(context, tenant).quotaBytes;
      return grownBytes < fractionOfShare * Math.max(shareBytes, quotaBytes * tenantShareMin);
    },
    record(context, addedBytes) {
      const { liveBytes, quotaBytes } = measureShare(context, tenant);
      grownBytes = Math.max(0, Math.min(grownBytes + addedBytes, liveBytes - quotaBytes));
    },
  };
}
