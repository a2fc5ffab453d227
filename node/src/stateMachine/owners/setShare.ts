/** Gives owners other shares than their defaults. */
import { singleKey, toBytes } from "../../store/bytes.ts";
import type { Outcome } from "../handlerTypes.ts";
import { measureMemory, type Quota, requireMemory } from "../quota.ts";
import type { Transaction } from "../transaction.ts";
import { fromStoredName, isTenant } from "./rowKinds.ts";
import { listOwners, measureShare, readSetShare, toShareKey } from "./shares.ts";

export const setShareService = "private-limit";
/** `owner` is the stored name, and a `limit` of null restores the default. */
export type SetShareCommand = { readonly owner: string; readonly limit: number | null };

/** A share is most needed when the store is full, so shares may exceed the memory quota by this much. */
const excessBytesMax = 8 * 1_048_576;

/** @param command a `SetShareCommand` as JSON, which the member has validated */
export function setShare(transaction: Transaction, command: string): Outcome {
  const { owner, limit } = JSON.parse(command) as SetShareCommand;
  transaction.rights.requireRoot();
  const key = toShareKey(fromStoredName(owner));
  if (limit === null) transaction.delete("system", singleKey(key));
  else {
    if (transaction.lookup(key) === null) requireMemory(transaction, excessBytesMax);
    transaction.put("system", key, toBytes(String(limit)));
  }
  return { kind: "applied", result: "" };
}

/**
 * Lets large tenants keep working after an upgrade or a restore. Each may double, but together they get only half of the
 * free memory.
 */
export function widenLargeShares(transaction: Transaction, quota: Quota): void {
  const { store } = transaction;
  const large = listOwners(store)
    .filter((owner) => isTenant(owner) && readSetShare(store, owner) === null)
    .map((owner) => ({ owner, share: measureShare({ store, quota }, owner) }))
    .filter(({ share }) => share.liveBytes > share.quotaBytes * 0.75);
  const memory = measureMemory(store, quota);
  const roomBytes = (memory.quotaBytes - memory.liveBytes) / 2 / large.length;
  for (const { owner, share } of large) {
    const bytes = Math.floor(share.liveBytes + Math.max(0, Math.min(share.liveBytes, roomBytes)));
    if (bytes > share.quotaBytes)
      transaction.put("system", toShareKey(owner), toBytes(String(bytes)));
  }
}
