/**
 * How much of the memory quota each owner may use. An owner that has reached its share is refused, and nobody else.
 *
 * Shares are not reserved, because most owners stay far below theirs. Instead, a default share is at most half of what the
 * other owners leave. So no tenant can fill the store, however full it already is, and the largest is refused first.
 *
 * Ordinary keys can fill it, as in etcd. A tenant then keeps a small share above the quota.
 */

import { type Bytes, prefixInterval, toBytes } from "../../store/bytes.ts";
import { visitKeys } from "../../store/keyspace.ts";
import type { Store } from "../../store/store.ts";
import { ownersVersion, readClusterVersion } from "../clusterVersion.ts";
import { EtcdError } from "../etcd/errors.ts";
import { createLookup } from "../etcd/rights.ts";
import {
  isFull,
  measureMemory,
  measureTenantExcess,
  type Quota,
  type ShareUsage,
} from "../quota.ts";
import { listUnfinishedDrops } from "./dropRecord.ts";
import { findChargedOwner, listOwnersWithRows, measureIndexes, readAccount } from "./ledger.ts";
import { commonOwners, fromStoredName, isTenant, type Owner, toStoredName } from "./rowKinds.ts";

export type StoreWithQuota = { readonly store: Store; readonly quota: Quota };

/** These are fractions of the memory quota. */
const defaultShares = {
  tenant: 0.25,
  responses: 0.25,
  "anonymous-responses": 0.05,
  // Less than a tenant's, so that strangers cannot fill a service that also has users with a login.
  anonymous: 1 / 6,
} as const;
/** The least that other owners can reduce a tenant's share to. */
export const tenantShareMin = 1 / 64;

const unlimited = Number.POSITIVE_INFINITY;
/** It is followed by the owner's stored name. */
const sharePrefix = toBytes("privateLimit/");

export function toShareKey(owner: Owner): Bytes {
  return toBytes(sharePrefix + toStoredName(owner));
}

const clientsShareKey = toShareKey("clients");

/** @returns the share that root has set, in bytes; null for the default */
export function readSetShare(store: Store, owner: Owner): number | null {
  const key = owner === "clients" ? clientsShareKey : toShareKey(owner);
  const stored = createLookup(store, unlimited)(key);
  return stored === null ? null : Number(stored);
}

/** The share without regard to the other owners. */
export function readFullShare({ store, quota }: StoreWithQuota, owner: Owner): number {
  const setBytes = readSetShare(store, owner);
  if (setBytes !== null) return setBytes;
  const { quotaBytes = unlimited, anonymousQuotaBytes } = quota;
  if (owner === "clients" || owner === "cluster") return quotaBytes;
  if (owner === "anonymous" && anonymousQuotaBytes !== undefined) return anonymousQuotaBytes;
  return Math.floor(quotaBytes * defaultShares[isTenant(owner) ? "tenant" : owner]);
}

/**
 * A release can add indexes to a table that has filled its share, so an owner's indexes must fit into the share by themselves.
 * An index that has grown with its rows always does, however full the store is.
 */
export function measureIndexRoom(context: StoreWithQuota, keyPrefix: Bytes): number {
  const owner = findChargedOwner(context.store, "data", { key: keyPrefix, value: null });
  return readFullShare(context, owner) - measureIndexes(context.store, (each) => each === owner);
}

/** What an owner uses, and how much it may use while the others stay as they are. */
export function measureShare(context: StoreWithQuota, owner: Owner): ShareUsage {
  const { store, quota } = context;
  const memory = measureMemory(store, quota);
  const liveBytes = readAccount(store, owner).bytes;
  const leftBytes = memory.quotaBytes - (memory.liveBytes - liveBytes);
  const isDefault = readSetShare(store, owner) === null;
  // The entry that raises the version gives large tenants their own shares first.
  const isExempt = isTenant(owner) && isDefault && readClusterVersion(store) < ownersVersion;
  const mayTakeAll = !isDefault || isExempt || owner === "clients" || owner === "cluster";
  const bytesMin = isTenant(owner)
    ? Math.min(
        memory.quotaBytes * tenantShareMin,
        leftBytes + measureTenantExcess(memory.quotaBytes, "growth"),
      )
    : 0;
  const availableBytes = Math.max(0, bytesMin, mayTakeAll ? leftBytes : leftBytes / 2);
  const fullBytes = isExempt ? unlimited : readFullShare(context, owner);
  return { liveBytes, quotaBytes: Math.floor(Math.min(fullBytes, availableBytes)) };
}

/**
 * Call this before an owner's rows are put. A tenant can always replace its rows by others that are no larger.
 *
 * @param measureGrowth by how many bytes they grow
 * @throws EtcdError noSpace
 */
export function requireRoom(
  context: StoreWithQuota,
  owner: Owner,
  measureGrowth: () => number,
): void {
  const { store, quota } = context;
  if (owner === "clients" ? isFull(store, quota) : quota.areDisksFull?.() === true)
    throw new EtcdError("noSpace");
  requireWithinShare(context, owner, measureGrowth);
}

/** Like `requireRoom`, for internal keys, which are written even if the disks are nearly full. */
export function requireWithinShare(
  context: StoreWithQuota,
  owner: Owner,
  measureGrowth: () => number,
): void {
  if (owner === "clients" && readSetShare(context.store, owner) === null) return;
  const addedBytes = measureGrowth();
  if (addedBytes <= 0) return;
  const { liveBytes, quotaBytes } = measureShare(context, owner);
  if (liveBytes + addedBytes > quotaBytes) throw createShareError(context, owner);
}

export function createShareError(context: StoreWithQuota, owner: Owner): EtcdError {
  const { quotaBytes } = measureShare(context, owner);
  const remedy =
    quotaBytes < readFullShare(context, owner) ? "free space in the store" : "raise the share";
  const detail = `${owner} has reached its share of ${quotaBytes} bytes; delete some of its data, or ask root to ${remedy}`;
  return new EtcdError("noSpace", detail);
}

/** The common owners, and then the tenants that have rows, a share of their own or an unfinished drop, by name. */
export function listOwners(store: Store): readonly Owner[] {
  const owners = new Set([...listOwnersWithRows(store), ...listUnfinishedDrops(store).keys()]);
  visitKeys(store.system, prefixInterval(sharePrefix), unlimited, ({ key }) => {
    owners.add(fromStoredName(key.slice(sharePrefix.length)));
    return true;
  });
  return [...commonOwners, ...[...owners].filter(isTenant).sort()];
}
