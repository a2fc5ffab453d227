/**
 * The share of the memory quota for the rows, timers and effects that callers without a login cause.
 *
 * Such a caller's command is charged for the bytes by which it makes each key grow. The charge is an internal key of
 * its own, which is deleted with the key that it names. The share's use is the sum of all charges, and each counts for at
 * least the memory that it takes itself. So the rows and their charges together take at most twice the share.
 *
 * A charge outlives its key if that is deleted through etcd's API. Stores of earlier releases may hold further charges
 * without a key. `reviewCharges` finds both kinds.
 *
 * A _meter_ is a running sum over a range of keys, which the store updates with each write. A _tenant_ is a service or an
 * app that has a share of its own.
 */

import { type Bytes, keyAfter, prefixInterval, singleKey, toBytes } from "../store/bytes.ts";
import { versionBytes } from "../store/keyspace.ts";
import { type Meter, readMeter } from "../store/meters.ts";
import type { Store } from "../store/store.ts";
import { valueSize } from "../store/storedValues.ts";
import { measureEntries } from "../store/tableIndex.ts";
import type { Version } from "../store/version.ts";
import type { SpaceName } from "../store/writes.ts";
import { readAccount } from "./owners/ledger.ts";
import { findServiceName, type Tenant, toPrivatePrefix, toServiceKeys } from "./owners/rowKinds.ts";
import { readFullShare } from "./owners/shares.ts";
import type { Quota, ShareUsage } from "./quota.ts";
import type { Transaction } from "./transaction.ts";

/** The part of the share that is open to every call. The rest is kept for registered workers and for timers. */
export const anonymousOpenFraction = 0.75;

/** Charges reviewed per log entry. */
const reviewedMax = { count: 1_000, keyBytes: 1_048_576 };

/** It is followed by the name of a keyspace, a slash, and the key. */
const chargePrefix = toBytes("service/charge/");
const meter: Meter = {
  interval: prefixInterval(chargePrefix),
  weigh: ({ key, value }) => weighCharge(key, Number(value)),
};

type Location = { readonly space: SpaceName; readonly key: Bytes };
/** `value` is null for a deletion. */
type PlannedWrite = Location & { readonly value: Bytes | null };

export type Charges = {
  /** The new amount of each charge that changes, by its key. */
  readonly amounts: ReadonlyMap<Bytes, number>;
  /** By how much the share's use grows. It may be negative. */
  readonly addedBytes: number;
};

/** The charged rows count towards the shares of their services too. */
export function measureAnonymousShare(store: Store, quota: Quota): ShareUsage {
  return {
    liveBytes: readMeter(store.system, meter).bytes,
    quotaBytes: readFullShare({ store, quota }, "anonymous"),
  };
}

/**
 * The store recognises a meter by its identity, so each is created once. This has at most one entry for each loaded
 * service, and only for those that write while the share is full.
 */
const tenantMeters = new Map<Tenant, readonly Meter[]>();

/** At least the part of the share that one service takes. All of its timers and effects count, whoever has caused them. */
export function measureAnonymousUse(store: Store, tenant: Tenant): number {
  const prefixes = [toPrivatePrefix(tenant), toServiceKeys(findServiceName(tenant) ?? "").from];
  const meters =
    tenantMeters.get(tenant) ??
    prefixes.map((key) => ({
      ...meter,
      interval: prefixInterval(toChargeKey({ space: "data", key })),
    }));
  tenantMeters.set(tenant, meters);
  const { timers, effects } = readAccount(store, tenant).groups;
  const parts = [timers, effects, ...meters.map((each) => readMeter(store.system, each))];
  return parts.reduce((sum, part) => sum + (part?.bytes ?? 0), 0);
}

export function isCharged({ get }: Transaction, location: Location): boolean {
  return get("system", toChargeKey(location)) !== null;
}

/**
 * Call this before the writes are applied.
 * @param isAnonymous if not, charges can only shrink
 */
export function computeCharges(
  transaction: Transaction,
  writes: readonly PlannedWrite[],
  isAnonymous: boolean,
): Charges {
  const amounts = new Map<Bytes, number>();
  let addedBytes = 0;
  if (!isAnonymous && readMeter(transaction.store.system, meter).keyCount === 0)
    return { amounts, addedBytes };
  const lastWrites = new Map(writes.map((write) => [toChargeKey(write), write]));
  for (const [chargeKey, write] of lastWrites) {
    const before = Number(transaction.get("system", chargeKey)?.value ?? 0);
    const size =
      write.value === null ? 0 : measureRow(transaction.store, write.key, write.value.length);
    const growth = isAnonymous ? size - measureKey(transaction, write) : 0;
    const amount = Math.max(0, Math.min(before + growth, size));
    if (amount === before) continue;
    amounts.set(chargeKey, amount);
    addedBytes += weighCharge(chargeKey, amount) - weighCharge(chargeKey, before);
  }
  return { amounts, addedBytes };
}

export function writeCharges(transaction: Transaction, amounts: Charges["amounts"]): void {
  for (const [key, amount] of amounts) {
    if (amount === 0) transaction.delete("system", singleKey(key));
    else transaction.put("system", key, toBytes(String(amount)));
  }
}

export type ChargeReview = {
  /** The result of the previous review; null to begin. */
  readonly after: string | null;
  /** Deletes the charges whose keys still exist too. These keys then count like those of a user. */
  readonly keepRest: boolean;
};

/**
 * Lowers some charges to the sizes that their keys have now.
 * @returns where to go on; null after the last charge
 */
export function reviewCharges(
  transaction: Transaction,
  { after, keepRest }: ChargeReview,
): string | null {
  const from = after === null ? chargePrefix : keyAfter(toBytes(after));
  const page: Version[] = [];
  let keyBytes = 0;
  transaction.visit("system", { ...meter.interval, from }, (charge) => {
    keyBytes += charge.key.length;
    return page.push(charge) < reviewedMax.count && keyBytes < reviewedMax.keyBytes;
  });
  const amounts = new Map<Bytes, number>();
  for (const { key, value } of page) {
    const size = keepRest ? 0 : measureKey(transaction, parseChargeKey(key));
    if (size < Number(value)) amounts.set(key, size);
  }
  writeCharges(transaction, amounts);
  return page.at(-1)?.key ?? null;
}

function measureKey({ get, store }: Transaction, { space, key }: Location): number {
  const version = get(space, key);
  return version === null ? 0 : measureRow(store, key, valueSize(version));
}

/** The size of a key with its whole value, and with its entries in indexes. */
export function measureRow({ tableIndexes }: Store, key: Bytes, valueBytes: number): number {
  return versionBytes + key.length + valueBytes + measureEntries(tableIndexes, key, valueBytes);
}

function weighCharge(chargeKey: Bytes, amount: number): number {
  const ownBytes = versionBytes + chargeKey.length + String(amount).length;
  return amount === 0 ? 0 : Math.max(amount, ownBytes);
}

export function toChargeKey({ space, key }: Location): Bytes {
  return toBytes(`${chargePrefix}${space}/${key}`);
}

function parseChargeKey(chargeKey: Bytes): Location {
  const space = chargeKey.startsWith("data/", chargePrefix.length) ? "data" : "system";
  return { space, key: toBytes(chargeKey.slice(chargePrefix.length + space.length + 1)) };
}
