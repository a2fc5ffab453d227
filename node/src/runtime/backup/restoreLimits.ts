/** Refuses a backup that does not fit into this cluster. */
import { addRestoreMargin } from "../../stateMachine/quota.ts";
import type { StoreSize } from "../api/storeAccess.ts";
import { CallError } from "../calls/calls.ts";

const mebibyte = 1_048_576;

/** @throws CallError command.refused */
export function requireRoom(
  { memory, disk }: Pick<StoreSize, "memory" | "disk">,
  needed: { readonly memoryBytes: number; readonly diskBytes: number },
): void {
  const quotas = [
    ["STORE_MEMORY_QUOTA", needed.memoryBytes, memory.quotaBytes],
    ["STORE_DISK_QUOTA", needed.diskBytes, disk.quotaBytes],
  ] as const;
  for (const [name, neededBytes, quotaBytes] of quotas) {
    if (neededBytes <= addRestoreMargin(quotaBytes)) continue;
    const reason = `the backup needs ${Math.ceil(neededBytes / mebibyte)} MiB of ${name}, and this cluster has ${Math.floor(quotaBytes / mebibyte)} MiB: expected larger members, or a larger quota`;
    throw new CallError({ code: "command.refused", reason }, reason);
  }
}
