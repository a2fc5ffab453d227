/** Each owner's use of the memory quota, as root, the metrics and the log report it. */

import { anonymousOpenFraction, measureAnonymousShare } from "../anonymousShare.ts";
import { type DropScope, listUnfinishedDrops } from "./dropRecord.ts";
import { readAccount } from "./ledger.ts";
import { isTenant, type Owner, type RowGroup } from "./rowKinds.ts";
import { listOwners, measureShare, readSetShare, type StoreWithQuota } from "./shares.ts";

export type ShareReport = {
  readonly owner: Owner;
  readonly usedBytes: number;
  /** How much the owner may use while the others stay as they are. */
  readonly shareBytes: number;
  /** The share that root has set; null for the default. */
  readonly limit: number | null;
  /** The owner is stopped until root repeats this drop. */
  readonly unfinishedDrop: DropScope | null;
  readonly groups: Partial<Record<RowGroup, { readonly rowCount: number; readonly bytes: number }>>;
};

export function reportShares(context: StoreWithQuota): readonly ShareReport[] {
  const { store, quota } = context;
  const drops = listUnfinishedDrops(store);
  return listOwners(store).map((owner) => {
    const { liveBytes, quotaBytes } =
      owner === "anonymous" ? measureAnonymousShare(store, quota) : measureShare(context, owner);
    const groups = Object.entries(readAccount(store, owner).groups)
      .filter(([, { rowCount }]) => rowCount > 0)
      .map(([group, total]) => [group, { ...total }]);
    return {
      owner,
      usedBytes: liveBytes,
      shareBytes: quotaBytes,
      limit: readSetShare(store, owner),
      unfinishedDrop: drops.get(owner) ?? null,
      groups: Object.fromEntries(groups),
    };
  });
}

/** The other owners make room by themselves, or are limited only by the whole store. */
export function isWatched({ owner, limit }: ShareReport): boolean {
  return isTenant(owner) || owner === "anonymous" || (owner === "clients" && limit !== null);
}

/** The alerts ShareNearlyFull and AnonymousShareFull warn at these limits or later. */
export function isNearlyFull({ owner, usedBytes, shareBytes }: ShareReport): boolean {
  return usedBytes > 0.8 * shareBytes * (owner === "anonymous" ? anonymousOpenFraction : 1);
}
