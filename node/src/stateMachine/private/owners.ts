/**
 * Each private key has an owner, which its name begins with: `apps/APP_ID` for an attested app, or `tables/SERVICE` for a
 * service. Root sees how much each owner stores, and can limit that.
 */
import { type Bytes, prefixInterval, toBytes } from "../../store/bytes.ts";
import { memorySize, versionAt, versionBytes, visitKeys } from "../../store/keyspace.ts";
import { type Meter, readMeter } from "../../store/meters.ts";
import { privateKeys, privatePrefix } from "../../store/privateKeys.ts";
import type { Moment, Store } from "../../store/store.ts";
import { EtcdError } from "../etcd/errors.ts";
import type { Lookup } from "../etcd/rights.ts";

export type OwnerUsage = {
  readonly owner: string;
  readonly prefix: string;
  readonly keys: number;
  /** The memory that the keys take, as the memory quota counts it. */
  readonly bytes: number;
  /** null for no limit. */
  readonly limit: number | null;
};

export const ownerPattern = /^(apps\/[0-9a-f]{40}|tables\/[a-z][a-z0-9-]{0,62})$/;

/** It is followed by the owner. Limits are not secret. */
const limitPrefix = toBytes("privateLimit/");
export const limitKey = (owner: string): Bytes => toBytes(limitPrefix + owner);

export function toOwnerPrefix(owner: string): Bytes {
  return toBytes(`${privatePrefix}${owner}/`);
}

function findOwner(privateKey: Bytes): string {
  return privateKey.slice(privatePrefix.length).split("/", 2).join("/");
}

/** The contract and the measured code decide who the owners are, so there are few. */
const meters = new Map<string, Meter>();

function measureKeys({ data }: Store, owner: string) {
  const interval = prefixInterval(toOwnerPrefix(owner));
  const meter = meters.get(owner) ?? { interval, weigh: memorySize };
  meters.set(owner, meter);
  return readMeter(data, meter);
}

/** The owners that have keys or a limit, in the order of their names. */
export function listOwners(store: Store, moment: Moment): readonly OwnerUsage[] {
  const ownersWithKeys = listOwnersWithKeys(store, moment);
  const limits = new Map<string, number>();
  visitKeys(store.system, prefixInterval(limitPrefix), moment.system, ({ key, value }) => {
    limits.set(key.slice(limitPrefix.length), Number(value));
    return true;
  });
  return [...new Set([...ownersWithKeys, ...limits.keys()])].sort().map((owner) => {
    const hasKeys = ownersWithKeys.includes(owner);
    const { keyCount: keys, bytes } = hasKeys ? measureKeys(store, owner) : noKeys;
    return { owner, prefix: toOwnerPrefix(owner), keys, bytes, limit: limits.get(owner) ?? null };
  });
}

const noKeys = { keyCount: 0, bytes: 0 };

function listOwnersWithKeys({ data }: Store, moment: Pick<Moment, "data">): readonly string[] {
  const owners: string[] = [];
  for (let from: Bytes | null = privatePrefix; from !== null; ) {
    const interval = { ...privateKeys, from };
    from = null;
    visitKeys(data, interval, moment.data, ({ key }) => {
      owners.push(findOwner(key));
      from = prefixInterval(toOwnerPrefix(findOwner(key))).to;
      return false;
    });
  }
  return owners;
}

/**
 * Call this before a private key is put. An owner above its limit can still delete keys, and make them smaller.
 * @throws EtcdError privateLimit
 */
export function requireWithinLimit(store: Store, lookup: Lookup, key: Bytes, value: Bytes): void {
  const owner = findOwner(key);
  const limit = lookup(limitKey(owner));
  if (limit === null) return;
  const previous = versionAt(store.data, key, Number.POSITIVE_INFINITY);
  const growth = versionBytes + key.length + value.length - (previous ? memorySize(previous) : 0);
  if (growth > 0 && measureKeys(store, owner).bytes + growth > Number(limit))
    throw new EtcdError("privateLimit");
}
