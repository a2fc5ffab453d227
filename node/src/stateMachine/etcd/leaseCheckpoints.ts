/**
 * Keeps the remaining time of long leases in the store, so that the next leader continues where the previous leader
 * stopped.
 *
 * "Lease time" is the sum of the times that leaders have counted on their monotonic clocks. It stops while there is no
 * leader, so it never runs faster than real time, and no wall clock affects it. The store holds one checkpoint of the
 * lease time, and for each long lease a renewal timestamp in lease time, which is at or after its last grant or renewal. An idle lease
 * therefore costs no writes. A renewal stores a time in the future, so that further renewals until then need no writes
 * either.
 *
 * A store from before `renewalsVersion` may lack renewals, so all its leases count as renewed until the entry that raises
 * the version.
 */
import { type Bytes, singleKey, toBytes } from "../../store/bytes.ts";
import { readClusterVersion, renewalsVersion } from "../clusterVersion.ts";
import type { Transaction } from "../transaction.ts";
import type { Lookup } from "./rights.ts";

/** A change of leader extends a long lease by up to this time, in addition to the time without a leader. */
export const checkpointEveryMs = 5_000;
/**
 * A long lease's renewal is written at most once in this period. Changes of leader extend a renewed lease by up to this
 * time.
 */
const recordedAheadMs = 300_000;
/** The minimum TTL of a long lease, in seconds. Each new leader resets a shorter lease to its full TTL. */
const longTtlMin = 60;

/** Holds the three numbers of a `LeaseCheckpoint`, with spaces between them. */
const checkpointKey = toBytes("lease/checkpoint");
const renewalPrefix = "lease/renewed/";

export type LeaseCheckpoint = {
  /** The term of the leader that wrote it. */
  readonly term: number;
  readonly leaseTimeMs: number;
  /** The lease time at which all leases count as renewed. */
  readonly allRenewedMs: number;
};

/** @param ttl in seconds */
export function isLong(ttl: number): boolean {
  return ttl >= longTtlMin;
}

export function readCheckpoint(lookup: Lookup): LeaseCheckpoint | null {
  const stored = lookup(checkpointKey);
  if (stored === null) return null;
  const [term = 0, leaseTimeMs = 0, allRenewedMs = 0] = stored.split(" ").map(Number);
  return { term, leaseTimeMs, allRenewedMs };
}

/**
 * Writes a checkpoint if the stored checkpoint is old or from another term.
 * @returns the checkpoint as of now
 */
export function updateCheckpoint(transaction: Transaction): LeaseCheckpoint {
  const { lookup, leaseTimes, position, store } = transaction;
  const { term } = position;
  const stored = readCheckpoint(lookup);
  const leaseTimeMs = leaseTimes.leaseTimeMs(stored?.leaseTimeMs ?? 0);
  const hasAllRenewals = stored !== null && readClusterVersion(store) >= renewalsVersion;
  const allRenewedMs = hasAllRenewals ? stored.allRenewedMs : leaseTimeMs;
  if (isCheckpointDue(stored, { term, leaseTimeMs })) {
    transaction.put("system", checkpointKey, toBytes(`${term} ${leaseTimeMs} ${allRenewedMs}`));
  }
  return { term, leaseTimeMs, allRenewedMs };
}

export function isCheckpointDue(
  stored: LeaseCheckpoint | null,
  now: Pick<LeaseCheckpoint, "term" | "leaseTimeMs">,
): boolean {
  return stored?.term !== now.term || now.leaseTimeMs - stored.leaseTimeMs >= checkpointEveryMs;
}

/**
 * Many long leases are never renewed, so a grant stores the current time, rounded up to a second, and not a future
 * time.
 */
export function recordGrant(transaction: Transaction, lease: Bytes): void {
  recordLeaseTime(transaction, lease, 0);
}

export function recordRenewal(transaction: Transaction, lease: Bytes): void {
  recordLeaseTime(transaction, lease, recordedAheadMs);
}

function recordLeaseTime(transaction: Transaction, lease: Bytes, aheadMs: number): void {
  const { leaseTimeMs } = updateCheckpoint(transaction);
  if (isRenewalRecorded(transaction.lookup, lease, leaseTimeMs)) return;
  const renewedMs = (Math.floor(leaseTimeMs / 1_000) + 1) * 1_000 + aheadMs;
  transaction.put("system", renewalKey(lease), toBytes(String(renewedMs)));
}

/** Whether a later leader would honour a renewal at this lease time. */
export function isRenewalRecorded(lookup: Lookup, lease: Bytes, leaseTimeMs: number): boolean {
  return leaseTimeMs < readRenewal(lookup, lease);
}

export function forgetRenewal(transaction: Transaction, lease: Bytes): void {
  transaction.delete("system", singleKey(renewalKey(lease)));
}

/**
 * The time that a long lease has left according to the store.
 *
 * @param now a checkpoint of the current term, with the current lease time
 */
export function readRemainingMs(
  lookup: Lookup,
  { lease, ttl }: { readonly lease: Bytes; readonly ttl: number },
  now: LeaseCheckpoint,
): number {
  const renewedMs = Math.max(readRenewal(lookup, lease), now.allRenewedMs);
  const passedMs = Math.max(0, now.leaseTimeMs - renewedMs);
  return Math.max(0, ttl * 1_000 - passedMs);
}

function readRenewal(lookup: Lookup, lease: Bytes): number {
  return Number(lookup(renewalKey(lease)) ?? 0);
}

function renewalKey(lease: Bytes): Bytes {
  return toBytes(renewalPrefix + lease);
}
