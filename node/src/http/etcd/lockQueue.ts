/**
 * Queues for locks and elections, which only one client may hold at a time. Each client has a key below the queue's
 * name, named after its lease, and the oldest key is first. etcd's own clients use the same keys, so all of them share
 * one queue.
 *
 * A client whose call has failed repeats it with the same lease, often at another member, while the first member may still
 * be working on it. Both calls then share one entry, and the abandoned one must not delete it under the other:
 *
 * - Each call writes the entry, and deletes it only if no other call has written it since.
 * - Calls may reach the leader in any order, so the last writer may be the abandoned call. A call that took an entry over
 *   therefore leaves it in place once it is first.
 * - Before that, it may delete the entry, and the other call then fails with an error that asks for a retry. That call must
 *   not enter the queue again by itself: its client may be gone, and nobody would release the lock.
 */

import { clientWork } from "../../runtime/lib/clientWork.ts";
import { EtcdError, type EtcdErrorName } from "../../stateMachine/etcd/errors.ts";
import { create } from "../../stateMachine/etcd/message.ts";
import type { Rights } from "../../stateMachine/etcd/rights.ts";
import * as schema from "../../stateMachine/etcd/schema.ts";
import {
  type Bytes,
  type Interval,
  prefixInterval,
  singleKey,
  toBytes,
} from "../../store/bytes.ts";
import { findLastVersion, type Keyspace, versionAt, visitInSteps } from "../../store/keyspace.ts";
import { privatePrefix } from "../../store/privateKeys.ts";
import type { Steps } from "../../store/steps.ts";
import { type Moment, runUnlessCompacted } from "../../store/store.ts";
import type { Version } from "../../store/version.ts";
import { type Call, readWithRights } from "./context.ts";
import { grantLease, transact } from "./methods.ts";
import { type ReadKeys, waitForChange } from "./nextChange.ts";

export type QueueEntry = {
  readonly queue: Interval;
  readonly key: Bytes;
  /** The key's creation revision, which distinguishes this entry from a later one with the same key. */
  readonly createRevision: number;
  readonly lease: bigint;
};

type Place = Omit<QueueEntry, "createRevision">;
/** An entry, with the revision at which one call has written it. */
type Claim = QueueEntry & { readonly modRevision: number };

type QueueRequest = {
  readonly name: Bytes;
  /** 0 for a new lease, which lasts a minute and is not kept alive. */
  readonly lease: bigint;
  readonly value: Bytes;
};

const leaseSeconds = 60;
/** Timeout for deleting an entry whose client no longer waits. */
const cleanupTimeoutMs = 10_000;

/** @throws EtcdError permissionDenied if the queue would include all private keys */
export function getQueueInterval(name: Bytes): Interval {
  if (privatePrefix.startsWith(`${name}/`)) throw new EtcdError("permissionDenied");
  return prefixInterval(toBytes(`${name}/`));
}

/**
 * Waits until all earlier entries are deleted. Each lease has one entry, so a client that repeats its request gets the
 * same entry.
 *
 * @throws EtcdError `lostError`, if the entry itself is deleted, for example because its lease expired; entryWithdrawn
 */
export async function enqueueAndWait(
  call: Call,
  request: QueueRequest,
  lostError: EtcdErrorName,
): Promise<QueueEntry> {
  const queue = getQueueInterval(request.name);
  const lease = request.lease || (await grantLease(call, { ID: 0n, TTL: leaseSeconds })).ID;
  const key = toBytes(`${request.name}/${lease.toString(16)}`);
  const claim = await enqueue(call, { queue, key, lease }, request.value);
  const outcome = await waitUntilFirst(call, claim).catch((error: unknown) => {
    withdraw(call, claim);
    throw error;
  });
  if (outcome === "first") return claim;
  throw new EtcdError(outcome === "deleted" ? lostError : "entryWithdrawn");
}

/** Creates the entry, or takes over the one that an earlier call has created. */
async function enqueue(call: Call, place: Place, value: Bytes): Promise<Claim> {
  const { key, lease } = place;
  for (;;) {
    const created = await transact(call, {
      compare: [create(schema.compare, { target: "CREATE", key, create_revision: 0 })],
      success: [operation({ request_put: create(schema.putRequest, { key, value, lease }) })],
      failure: [operation({ request_range: create(schema.rangeRequest, { key }) })],
    });
    const existing = created.responses[0]?.response_range?.kvs[0];
    const revision = created.header?.revision ?? 0;
    if (existing === undefined)
      return { ...place, createRevision: revision, modRevision: revision };
    // This is a second step, so that a member that was frozen notices first that its client has gone.
    requireWaiting(call);
    const entry = { ...place, createRevision: existing.create_revision };
    const { succeeded, header } = await transactIfHeld(call, entry, putOp(entry, value));
    if (succeeded) return { ...entry, modRevision: header?.revision ?? 0 };
  }
}

/** Deletes the entry of a call that has ended without it. If that fails, the entry is deleted when its lease ends. */
function withdraw(call: Call, claim: Claim): void {
  const { queue, key, createRevision, modRevision } = claim;
  const isUntouched = create(schema.compare, { target: "MOD", key, mod_revision: modRevision });
  const isFirst = create(schema.compare, {
    target: "CREATE",
    result: "GREATER",
    key: queue.from,
    range_end: queue.to ?? toBytes("\0"),
    create_revision: createRevision - 1,
  });
  // The call from which this one took the entry over may have got the lock.
  const deletion =
    modRevision === createRevision
      ? deleteOp(claim)
      : operation({ request_txn: { compare: [isFirst], success: [], failure: [deleteOp(claim)] } });
  const signal = AbortSignal.timeout(cleanupTimeoutMs);
  const request = { compare: [isUntouched], success: [deletion], failure: [] };
  transact({ ...call, signal }, request).catch(() => undefined);
}

/**
 * Deletes the key of a lock, whichever entry it belongs to now. It reads first, so that a call that was held up on its way
 * to the leader does not release a lock that its client has unlocked elsewhere, and taken again.
 *
 * @returns the revision of the response
 */
export async function unlock(call: Call, key: Bytes): Promise<number> {
  const compare = await readWithRights(call, "linearizable", (rights, { data }, revisions) => {
    // As in etcd, the permission to write is enough, but a comparison needs more.
    if (!mayRead(rights, key)) return [];
    const create_revision = versionAt(data, key, revisions.data)?.createRevision ?? 0;
    return [create(schema.compare, { target: "CREATE", key, create_revision })];
  });
  requireWaiting(call);
  const { header } = await transact(call, { compare, success: [deleteOp({ key })], failure: [] });
  return header?.revision ?? 0;
}

function mayRead(rights: Rights, key: Bytes): boolean {
  try {
    rights.requireRead(singleKey(key));
    return true;
  } catch (error) {
    if (error instanceof EtcdError) return false;
    throw error;
  }
}

function requireWaiting({ signal }: Call): void {
  if (signal.aborted) throw new EtcdError("deadline");
}

/** Executes an operation only if the entry's key still exists with the same creation revision. */
export function transactIfHeld(
  call: Call,
  { key, createRevision }: Pick<QueueEntry, "key" | "createRevision">,
  op: schema.RequestOp,
): Promise<schema.TxnResponse> {
  const isHeld = create(schema.compare, { target: "CREATE", key, create_revision: createRevision });
  return transact(call, { compare: [isHeld], success: [op], failure: [] });
}

export function deleteOp({ key }: Pick<QueueEntry, "key">): schema.RequestOp {
  return operation({ request_delete_range: create(schema.deleteRangeRequest, { key }) });
}

/** If the entry's lease is 0, the key keeps its current lease. */
export function putOp({ key, lease }: Pick<QueueEntry, "key" | "lease">, value: Bytes) {
  const ignore_lease = lease === 0n;
  const request_put = create(schema.putRequest, { key, value, lease, ignore_lease });
  return operation({ request_put });
}

function operation(op: Partial<schema.RequestOp>): schema.RequestOp {
  return create(schema.requestOp, op);
}

/** `withdrawn`: another call took the entry over, and then it was deleted. */
type Outcome = "first" | "deleted" | "withdrawn";

/** @throws EtcdError deadline if the call ends first */
async function waitUntilFirst(call: Call, claim: Claim): Promise<Outcome> {
  for (;;) {
    const found = await call.service.store.read(
      "local",
      (store, revisions) =>
        clientWork.runSteps(
          runUnlessCompacted(findKeysToWatch(claim, store.data, revisions), {
            store,
            at: revisions,
          }),
        ),
      { awaits: "auth" },
    );
    requireWaiting(call);
    if (typeof found === "string") return found;
    if (found !== null) await waitForChange(call, found);
  }
}

/** @returns the keys that have to change before the entry can be first, or the outcome */
function* findKeysToWatch(
  { queue, key, createRevision, modRevision }: Claim,
  data: Keyspace,
  revisions: Moment,
): Steps<ReadKeys | Outcome> {
  const revision = revisions.data;
  // This node may not have applied the claim yet.
  if (revision < modRevision) return { intervals: [singleKey(key)], revision };
  if (versionAt(data, key, revision)?.createRevision !== createRevision) {
    const last = findLastVersion(data, key, createRevision);
    return last !== null && last.modRevision > modRevision ? "withdrawn" : "deleted";
  }
  const predecessor = yield* findPredecessor(data, queue, revisions, createRevision);
  if (predecessor === null) return "first";
  return { intervals: [singleKey(key), singleKey(predecessor.key)], revision };
}

/** Each client watches only its direct predecessor, so that deleting an entry wakes few clients. */
function* findPredecessor(
  data: Keyspace,
  queue: Interval,
  revisions: Moment,
  createRevision: number,
): Steps<Version | null> {
  let predecessor: Version | null = null;
  yield* visitInSteps(data, queue, revisions.data, (version) => {
    const created = version.createRevision;
    if (created < createRevision && created > (predecessor?.createRevision ?? 0))
      predecessor = version;
    return true;
  });
  return predecessor;
}
