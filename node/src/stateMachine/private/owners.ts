/** The sizes of the private keys, by the name that they begin with: `apps/APP_ID` for an app, or `tables/SERVICE`. */
import type { Store } from "../../store/store.ts";
import { readAccount } from "../owners/ledger.ts";
import { isTenant, toPrivatePrefix, toStoredName } from "../owners/rowKinds.ts";
import { listOwners, readSetShare } from "../owners/shares.ts";

export type OwnerUsage = {
  readonly owner: string;
  readonly prefix: string;
  readonly keys: number;
  /** The memory that the keys take, as the memory quota counts it. */
  readonly bytes: number;
  /** The owner's share, if root has set one. */
  readonly limit: number | null;
};

export const ownerPattern = /^(apps\/[0-9a-f]{40}|tables\/[a-z][a-z0-9-]{0,62})$/;

/** The owners that have private keys or a limit, in the order of their names. */
export function listPrivateOwners(store: Store): readonly OwnerUsage[] {
  const tenants = listOwners(store).filter(isTenant);
  return tenants.flatMap((tenant) => {
    const { rowCount: keys = 0, bytes = 0 } = readAccount(store, tenant).groups.privateKeys ?? {};
    const limit = readSetShare(store, tenant);
    if (keys === 0 && limit === null) return [];
    return { owner: toStoredName(tenant), prefix: toPrivatePrefix(tenant), keys, bytes, limit };
  });
}
