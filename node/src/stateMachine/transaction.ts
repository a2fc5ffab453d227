/**
 * One command that runs on the leader's newest state. It reads that state with its own writes, and
 * these writes become the log entry.
 */

import type { Term } from "../consensus/state/ids.ts";
import {
  type Bytes,
  enclose,
  type Interval,
  intersect,
  isWithin,
  noBytes,
} from "../store/bytes.ts";
import { versionAt, visitInSteps, visitKeys } from "../store/keyspace.ts";
import { isPrivateKey, privateStateKey } from "../store/privateKeys.ts";
import { countWithin } from "../store/sortedRuns.ts";
import type { Sha256 } from "../store/stateTree.ts";
import type { Steps } from "../store/steps.ts";
import {
  applyWrite,
  currentMoment,
  rollBackTo,
  type Store,
  splitDeletion,
} from "../store/store.ts";
import type { Version } from "../store/version.ts";
import {
  estimateWriteSize,
  hashValue,
  type KeyRevisions,
  type PutWrite,
  type SpaceName,
  type Write,
} from "../store/writes.ts";
import { isRestoring, readIndexOffset } from "./backup/progress.ts";
import { EtcdError } from "./etcd/errors.ts";
import {
  createLookup,
  type ExternalAuth,
  isEnabled,
  type Lookup,
  type Rights,
  readRoles,
  resolveRights,
  withExternalAuth,
} from "./etcd/rights.ts";
import { entryBytesMax } from "./limits.ts";
import type { Protection } from "./owners/protection.ts";
import { protectionKey } from "./owners/protectionRecord.ts";
import { requireRoomForPut } from "./owners/requireRoomForPut.ts";
import { findRowKind } from "./owners/rowKinds.ts";
import { isFull, type Quota } from "./quota.ts";
import type { Visitor } from "./request.ts";

/** The command's position in the log. */
export type EntryPosition = {
  readonly index: number;
  readonly term: Term;
  /** Milliseconds since the Unix epoch, by the leader's clock. */
  readonly timeMs: number;
};

export type Transaction = {
  readonly position: EntryPosition;
  /** The store with this command's writes. Do not write to it directly. */
  readonly store: Store;
  /** The revision that the clients' keys get if this command changes any. */
  readonly revision: number;
  /** Versions that were replaced at or before this revision can no longer be read. */
  readonly compacted: number;
  get(space: SpaceName, key: Bytes): Version | null;
  /** Visits keys in order until `visit` returns false. Nothing may be written meanwhile. */
  visit(space: SpaceName, interval: Interval, visit: (version: Version) => boolean): void;
  /** Like `visit`, but in steps, for any number of keys. */
  visitInSteps(
    space: SpaceName,
    interval: Interval,
    visit: (version: Version) => boolean,
  ): Steps<void>;
  /** The number of keys, including deleted keys until they are compacted. Takes about 1 µs per 100,000 keys. */
  count(space: SpaceName, interval: Interval): number;
  put(space: SpaceName, key: Bytes, value: Bytes, lease?: Bytes): void;
  /** Like `put`, for a command that has checked the owner's share itself. */
  putBeyondQuota(space: SpaceName, key: Bytes, value: Bytes): void;
  readonly quota: Quota;
  /** As it was when the command began. */
  readonly protection: Protection;
  /** Puts a client's key with the revisions that it has in a backup. No other change of clients' keys may follow. */
  restore(key: Bytes, value: Bytes, lease: Bytes, revisions: KeyRevisions): void;
  /** Deletes an interval that holds only a few keys. */
  delete(space: SpaceName, interval: Interval): void;
  /** Like `delete`, but also if the command's other writes have reached the limit of an entry. */
  deleteBeyondLimit(space: SpaceName, interval: Interval): void;
  /**
   * Deletes any number of keys, in steps.
   * @param onDeleted called with each version that was deleted
   */
  deleteInSteps(
    space: SpaceName,
    interval: Interval,
    onDeleted?: (version: Version) => void,
  ): Steps<void>;
  compact(revision: number): void;
  readonly leaseTimes: LeaseTimes;
  /** Reads keys of the `system` keyspace. */
  readonly lookup: Lookup;
  /** The user's name; null if not signed in. */
  readonly caller: string | null;
  readonly visitor?: Visitor | undefined;
  /** The caller's rights. */
  readonly rights: Rights;
  /**
   * Checks that the writes fit into one entry. Throws even if a service has caught the error of an earlier write.
   * @throws EtcdError writesTooLarge
   */
  requireWritesFit(): void;
  /** Undoes all writes of this command. */
  undo(): Steps<void>;
};

/** The time left on leases, as the leader counts it. */
export type LeaseTimes = {
  /** Call this before each command. Timers from earlier terms are discarded. */
  enterTerm(term: Term): void;
  /** Restarts the lease's timer. @param ttl in seconds */
  renew(lease: Bytes, ttl: number): void;
  /** Records that the lease's record was deleted. Its timer keeps running until the deletion is committed. */
  markRevoked(lease: Bytes): void;
  /** In seconds, with their fraction; 0 once the lease has run out; null if the lease has no timer. */
  remaining(lease: Bytes): number | null;
  /** The current lease time (leaseCheckpoints.ts). The first call of a term starts it at `storedMs`. */
  leaseTimeMs(storedMs: number): number;
};

export const noLeaseTimers: LeaseTimes = {
  enterTerm: () => undefined,
  renew: () => undefined,
  markRevoked: () => undefined,
  remaining: () => null,
  leaseTimeMs: (storedMs) => storedMs,
};

/** Returns 16 random bytes, with one character per byte. */
export type MakeSalt = () => Bytes;

export type TransactionOptions = {
  /** Each write is appended here, in order. */
  readonly writes: Write[];
  readonly makeSalt: MakeSalt;
  readonly leaseTimes: LeaseTimes;
  readonly caller: string | null;
  readonly visitor?: Visitor | undefined;
  readonly externalAuth: ExternalAuth;
  /** Once the quota is exceeded, puts of clients' keys are refused. */
  readonly quota: Quota;
  readonly sha256: Sha256;
  readonly protection: Protection;
  /** The clients' keys that this command may not change, whoever the caller is. */
  readonly guardedIntervals: readonly Interval[];
};

/** The command's index, as ids and fencing tokens use it. Unlike the index in the log, it goes on after a restore. */
export function readSequence({
  position,
  lookup,
}: Pick<Transaction, "position" | "lookup">): number {
  return position.index + readIndexOffset(lookup);
}

/** Whether permissions are on, and the caller is not a user. A certificate may outlive its user. */
export function isAnonymous({ lookup, caller }: Pick<Transaction, "lookup" | "caller">): boolean {
  return isEnabled(lookup) && (caller === null || readRoles(lookup, caller) === null);
}

/** Brings the record of protection up to date with the loaded services. */
export function recordProtection({ protection, put }: Transaction): void {
  if (protection.unrecorded !== null) put("system", protectionKey, protection.unrecorded);
}

export function beginTransaction(
  store: Store,
  position: EntryPosition,
  {
    writes,
    makeSalt,
    leaseTimes,
    caller,
    visitor,
    externalAuth,
    quota,
    sha256,
    protection,
    guardedIntervals,
  }: TransactionOptions,
): Transaction {
  const startMoment = currentMoment(store);
  const newestRevision = Number.POSITIVE_INFINITY;
  let bytes = 0;
  const lookup = withExternalAuth(createLookup(store, newestRevision), externalAuth);

  function write(written: Write): void {
    requireAllowed(written);
    if (applyWrite(store, written, startMoment).length > 0 || written.kind === "compact")
      record(written);
  }

  function putBeyondQuota(space: SpaceName, key: Bytes, value: Bytes, lease = noBytes): void {
    const salt = makeSalt();
    const valueHash = hashValue({ salt, value }, sha256);
    write({ kind: "put", space, key, value, lease, salt, valueHash });
  }

  function* deleteInSteps(
    space: SpaceName,
    interval: Interval,
    onDeleted?: (version: Version) => void,
  ): Steps<void> {
    const fullDeletion: Write = { kind: "delete", space, ...interval };
    requireAllowed(fullDeletion);
    let [batchCount, isRecorded] = [0, false];
    for (const batch of splitDeletion(store, fullDeletion)) {
      if (batchCount > 0) yield;
      batchCount += 1;
      const deletions = applyWrite(store, batch, startMoment);
      if (deletions.length > 0 && !isRecorded) record(fullDeletion);
      isRecorded ||= deletions.length > 0;
      for (const { previous } of deletions) if (previous !== null) onDeleted?.(previous);
    }
  }

  function requireAllowed(written: Write): void {
    requireWritesFit();
    if (isGuarded(store, guardedIntervals, written)) throw new EtcdError("guardedKey");
    if (written.kind === "put") requireStorable(lookup, written);
  }

  function record(written: Write): void {
    writes.push(written);
    bytes += estimateWriteSize(written);
    requireWritesFit();
  }

  function requireWritesFit(): void {
    if (bytes > entryBytesMax) throw new EtcdError("writesTooLarge");
  }

  return {
    position,
    store,
    revision: startMoment.data + 1,
    compacted: startMoment.compacted,
    get: (space, key) => versionAt(store[space], key, newestRevision),
    visit: (space, interval, visit) => visitKeys(store[space], interval, newestRevision, visit),
    visitInSteps: (space, interval, visit) =>
      visitInSteps(store[space], interval, newestRevision, visit),
    count: (space, interval) => countWithin(store[space].newest, interval),
    put(space, key, value, lease) {
      if (space === "data") requireRoomForPut({ store, quota, lookup }, { key, value, lease });
      putBeyondQuota(space, key, value, lease);
    },
    putBeyondQuota,
    quota,
    protection,
    restore(key, value, lease, restored) {
      if (isFull(store, quota)) throw new EtcdError("noSpace");
      const salt = makeSalt();
      const valueHash = hashValue({ salt, value }, sha256);
      write({ kind: "put", space: "data", key, value, lease, salt, valueHash, restored });
    },
    delete: (space, interval) => write({ kind: "delete", space, ...interval }),
    deleteBeyondLimit(space, interval) {
      const deletion: Write = { kind: "delete", space, ...interval };
      bytes -= estimateWriteSize(deletion);
      write(deletion);
    },
    deleteInSteps,
    compact: (revision) => write({ kind: "compact", revision }),
    leaseTimes,
    lookup,
    caller,
    visitor,
    rights: resolveRights(lookup, caller),
    requireWritesFit,
    *undo() {
      yield* rollBackTo(store, startMoment);
      writes.length = 0;
      bytes = 0;
    },
  };
}

function isGuarded(store: Store, guardedIntervals: readonly Interval[], written: Write): boolean {
  if (written.kind === "put") return isWithinAny(written.key, guardedIntervals);
  if (written.kind !== "delete") return false;
  let hasGuardedKey = false;
  for (const guardedInterval of guardedIntervals) {
    const overlap = intersect(guardedInterval, written);
    if (overlap === null || hasGuardedKey) continue;
    visitKeys(store[written.space], overlap, Number.POSITIVE_INFINITY, () => {
      hasGuardedKey = true;
      return false;
    });
  }
  return hasGuardedKey;
}

/** The smallest interval around each list of guarded intervals. Services share a prefix, so most keys lie outside it. */
const hulls = new WeakMap<readonly Interval[], Interval>();

function isWithinAny(key: Bytes, intervals: readonly Interval[]): boolean {
  if (intervals.length === 0) return false;
  let hull = hulls.get(intervals);
  if (hull === undefined) {
    hull = intervals.reduce(enclose);
    hulls.set(intervals, hull);
  }
  return isWithin(key, hull) && intervals.some((interval) => isWithin(key, interval));
}

function requireStorable(lookup: Lookup, { space, key }: PutWrite): void {
  if (space === "data" && isPrivateKey(key) && lookup(privateStateKey) === null)
    throw new EtcdError("privateUnavailable");
  if (space === "system" && findRowKind(space, key) === null && !isRestoring(lookup))
    throw new Error("an internal key has no owner: expected its kind in owners/rowKinds.ts");
}
