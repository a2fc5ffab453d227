/**
 * Leases and the keys attached to them, stored next to the clients' keys.
 *
 * The lease timers run in the leader's runtime, on the leader's clock. See also leaseCheckpoints.ts.
 */

import { type Bytes, keyAfter, prefixInterval, singleKey, toBytes } from "../../store/bytes.ts";
import { type Keyspace, readKeyPage, versionAt } from "../../store/keyspace.ts";
import type { Steps } from "../../store/steps.ts";
import { finishedKey } from "../backup/progress.ts";
import { readCompletedRecovery } from "../backup/recovery.ts";
import { requireNoDrop } from "../owners/dropRecord.ts";
import { isTenant, parsePrivateOwner } from "../owners/rowKinds.ts";
import { requireWithinShare } from "../owners/shares.ts";
import { forgetLeaseOwner, recordLeaseOwner } from "../private/privateLeases.ts";
import { requireMemory } from "../quota.ts";
import type { Transaction } from "../transaction.ts";
import { EtcdError } from "./errors.ts";
import {
  forgetRenewal,
  isLong,
  readRemainingMs,
  recordGrant,
  recordRenewal,
  updateCheckpoint,
} from "./leaseCheckpoints.ts";
import type { Lookup } from "./rights.ts";

/** The prefix of all records about leases. */
export const leasePrefix = toBytes("lease/");
const recordPrefix = toBytes("lease/record/");
const keyPrefix = "lease/key/";

export const allLeases = prefixInterval(recordPrefix);

export function leaseRecordKey(lease: Bytes): Bytes {
  return toBytes(recordPrefix + lease);
}

/** The lease of a key in `allLeases`. */
export function parseLeaseKey(recordKey: Bytes): Bytes {
  return toBytes(recordKey.slice(recordPrefix.length));
}

/** Visits the keys attached to a lease in order, until `visit` returns false. */
export function visitLeaseKeys(
  { visitInSteps }: Transaction,
  lease: Bytes,
  visit: (key: Bytes) => boolean,
): Steps<void> {
  const { length } = keyPrefix + lease;
  return visitInSteps("system", attachmentRange(lease), ({ key }) =>
    visit(toBytes(key.slice(length))),
  );
}

/**
 * To revoke a lease or attach another key to it, a caller must be allowed to write all its keys, because they are
 * deleted together when the lease ends.
 *
 * @throws EtcdError permissionDenied
 */
export function* requireWriteOnLeaseKeys(transaction: Transaction, lease: Bytes): Steps<void> {
  const { rights } = transaction;
  if (rights.isUnrestricted) return;
  const keyBounds: { first?: Bytes; last?: Bytes } = {};
  yield* visitLeaseKeys(transaction, lease, (key) => {
    keyBounds.first ??= key;
    keyBounds.last = key;
    return true;
  });
  if (keyBounds.first === undefined || keyBounds.last === undefined) return;
  try {
    // Usually one interval that the caller may write covers all the keys, which avoids checking thousands of keys one
    // by one.
    rights.requireWrite({ from: keyBounds.first, to: keyAfter(keyBounds.last) });
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    yield* visitLeaseKeys(transaction, lease, (key) => {
      rights.requireWrite(singleKey(key));
      return true;
    });
  }
}

function attachmentRange(lease: Bytes) {
  return prefixInterval(toBytes(keyPrefix + lease));
}

/**
 * The keys attached to a lease at a revision of the system keyspace; null if there are too many to read in one step.
 */
export function listLeaseKeysIfFew(
  system: Keyspace,
  lease: Bytes,
  revision: number,
): Bytes[] | null {
  const { length } = keyPrefix + lease;
  const { versions, rest } = readKeyPage(system, attachmentRange(lease), revision);
  return rest === null ? versions.map(({ key }) => toBytes(key.slice(length))) : null;
}

export function attach({ put }: Transaction, lease: Bytes, key: Bytes): void {
  put("system", attachmentKey(lease, key), toBytes(""));
}

/** The internal key that attaches a client's key to a lease. */
export function attachmentKey(lease: Bytes, key: Bytes): Bytes {
  return toBytes(keyPrefix + lease + key);
}

export function detach(transaction: Transaction, lease: Bytes, key: Bytes): void {
  if (lease === "") return;
  transaction.delete("system", singleKey(attachmentKey(lease, key)));
}

/**
 * The record of a lease that has ended, but still has keys to delete. The record of any other lease holds its TTL in
 * seconds.
 */
export const endedLease = toBytes("0");

/** Also true while the keys of an ended lease are deleted. */
export function leaseExists({ get }: Transaction, lease: Bytes): boolean {
  return get("system", leaseRecordKey(lease)) !== null;
}

export function isGranted({ get }: Transaction, lease: Bytes): boolean {
  return (get("system", leaseRecordKey(lease))?.value ?? endedLease) !== endedLease;
}

/**
 * Such a lease cannot be renewed, because its lock may have gone to a holder with a higher fencing token since the
 * backup. It still lasts for its TTL, so that its holder has time to stop.
 */
export function isFromBeforeRecovery(system: Keyspace, lookup: Lookup, lease: Bytes): boolean {
  if (readCompletedRecovery(lookup) === null) return false;
  const readRevision = (key: Bytes) => versionAt(system, key, system.revision)?.modRevision ?? 0;
  return readRevision(leaseRecordKey(lease)) < readRevision(finishedKey);
}

/** Approximate memory for a lease's internal keys. */
const grantBytes = 1_024;

/** @throws EtcdError noSpace, beingDropped */
export function requireRoomForLease(transaction: Transaction): void {
  const owner = parsePrivateOwner(transaction.rights.privatePrefix ?? "");
  if (isTenant(owner)) requireNoDrop(transaction.lookup, owner);
  else requireMemory(transaction);
  requireWithinShare(transaction, owner, () => grantBytes);
}

/** @param ttl in seconds */
export function grant(transaction: Transaction, lease: Bytes, ttl: number): void {
  transaction.put("system", leaseRecordKey(lease), toBytes(String(ttl)));
  recordLeaseOwner(transaction, lease);
  // The leader may still have a timer for an earlier lease with this id.
  transaction.leaseTimes.renew(lease, ttl);
  if (isLong(ttl)) recordGrant(transaction, lease);
}

/** Restarts the lease's timer. @param ttl in seconds */
export function renew(transaction: Transaction, lease: Bytes, ttl: number): void {
  transaction.leaseTimes.renew(lease, ttl);
  if (isLong(ttl)) recordRenewal(transaction, lease);
}

/** The length of a lease's id. */
const leaseBytes = 8;

/**
 * Records the renewals that the leader has made without a log entry.
 * @param leases the concatenated lease ids
 */
export function recordRenewals(transaction: Transaction, leases: string): void {
  for (let offset = 0; offset < leases.length; offset += leaseBytes) {
    const lease = toBytes(leases.slice(offset, offset + leaseBytes));
    if (isGranted(transaction, lease)) recordRenewal(transaction, lease);
  }
}

/**
 * The lease's remaining time in seconds, rounded down. A new leader may be asked before it has started the lease's timer.
 */
export function findRemaining(transaction: Transaction, lease: Bytes, ttl: number): number {
  const remainingSeconds = transaction.leaseTimes.remaining(lease);
  if (remainingSeconds !== null || !isLong(ttl)) return Math.floor(remainingSeconds ?? ttl);
  const now = updateCheckpoint(transaction);
  return Math.floor(readRemainingMs(transaction.lookup, { lease, ttl }, now) / 1_000);
}

/**
 * Limits on how many of a lease's keys one revision deletes. Together they ensure that the deletions fit into one
 * entry.
 */
const revokedMax = { bytes: 524_288, keys: 50_000 };
/** Keys deleted per step, which takes about 0.3 ms. */
const revokedAtOnce = 200;

/**
 * Deletes all keys of a lease in one revision. If there are too many, it deletes only the first keys. The lease then
 * remains as `endedLease`, so that nobody can renew it, and every leader revokes it again.
 *
 * @returns whether keys are left
 */
export function* revoke(transaction: Transaction, lease: Bytes): Steps<boolean> {
  const keys: Bytes[] = [];
  let bytes = 0;
  const isWithinLimit = () =>
    keys.length <= 1 || (bytes <= revokedMax.bytes && keys.length <= revokedMax.keys);
  yield* visitLeaseKeys(transaction, lease, (key) => {
    keys.push(key);
    bytes += key.length;
    return isWithinLimit();
  });
  const firstRemainingKey = isWithinLimit() ? undefined : keys.pop();
  for (const [index, key] of keys.entries()) {
    if (index % revokedAtOnce === revokedAtOnce - 1) yield;
    transaction.delete("data", singleKey(key));
  }
  const { from, to } = attachmentRange(lease);
  if (firstRemainingKey !== undefined) {
    yield* transaction.deleteInSteps("system", {
      from,
      to: attachmentKey(lease, firstRemainingKey),
    });
    transaction.put("system", leaseRecordKey(lease), endedLease);
    transaction.leaseTimes.renew(lease, 0);
    return true;
  }
  yield* transaction.deleteInSteps("system", { from, to });
  transaction.delete("system", singleKey(leaseRecordKey(lease)));
  forgetRenewal(transaction, lease);
  forgetLeaseOwner(transaction, lease);
  transaction.leaseTimes.markRevoked(lease);
  return false;
}
