/**
 * A lease belongs to the app with private state that was granted it. Only that app may renew it, revoke it, or attach keys to
 * it, and private keys can have no other lease. So nobody else can make a private key disappear, or outlive its holder.
 */
import { type Bytes, singleKey, toBytes } from "../../store/bytes.ts";
import { privateRecordPrefix, privateStateKey } from "../../store/privateKeys.ts";
import { EtcdError } from "../etcd/errors.ts";
import type { Lookup } from "../etcd/rights.ts";
import type { Transaction } from "../transaction.ts";

/**
 * Members choose the ids of apps' leases from a range in which no client may choose one. Otherwise root could grant the id
 * of an expired lease again, and the app's keep-alive would succeed although its lock is gone.
 */
const reservedIds = { mark: 0x7f_50_52n, randomBits: 40n };

export function isReservedLeaseId(id: bigint): boolean {
  return id >> reservedIds.randomBits === reservedIds.mark;
}

export function toReservedLeaseId(randomId: bigint): bigint {
  const { mark, randomBits } = reservedIds;
  return (mark << randomBits) | BigInt.asUintN(Number(randomBits), randomId);
}

/** Its value is the prefix of the app's private keys. */
const ownerKey = (lease: Bytes): Bytes => toBytes(ownerPrefix + lease);
const ownerPrefix = `${privateRecordPrefix}lease/`;

/** The lease whose owner an internal key records; null for any other key. */
export function parseOwnerKey(key: Bytes): Bytes | null {
  return key.startsWith(ownerPrefix) ? toBytes(key.slice(ownerPrefix.length)) : null;
}

export function recordLeaseOwner({ rights, lookup, put }: Transaction, lease: Bytes): void {
  if (rights.privatePrefix === null) return;
  // A lease without an owner would be of no use to the app later.
  if (lookup(privateStateKey) === null) throw new EtcdError("privateUnavailable");
  put("system", ownerKey(lease), rights.privatePrefix);
}

export function forgetLeaseOwner(transaction: Transaction, lease: Bytes): void {
  transaction.delete("system", singleKey(ownerKey(lease)));
}

/** @returns the prefix of the owner's private keys; null for an ordinary lease */
export function readLeaseOwner(lookup: Lookup, lease: Bytes): Bytes | null {
  return lookup(ownerKey(lease));
}

/** Anybody may use a lease that has no owner. @throws EtcdError permissionDenied */
export function requireLeaseOwner({ lookup, rights }: Transaction, lease: Bytes): void {
  const owner = readLeaseOwner(lookup, lease);
  if (owner !== null && owner !== rights.privatePrefix) throw new EtcdError("permissionDenied");
}
