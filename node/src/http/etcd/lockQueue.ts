/**
 * Queues for locks and elections, which only one client may hold at a time. Each client has a key below the queue's
 * name, named after its lease, and the oldest key is first. etcd's own clients use the same keys, so all of them share
 * one queue.
 */

import { clientWork } from "../../runtime/lib/clientWork.ts";
import { EtcdError, type EtcdErrorName } from "../../stateMachine/etcd/errors.ts";
import { create } from "../../stateMachine/etcd/message.ts";
import * as schema from "../../stateMachine/etcd/schema.ts";
import {
  type Bytes,
  type Interval,
  prefixInterval,
  singleKey,
  toBytes,
} from "../../store/bytes.ts";
import { type Keyspace, versionAt, visitInSteps } from "../../store/keyspace.ts";
import { privatePrefix } from "../../store/privateKeys.ts";
import type { Steps } from "../../store/steps.ts";
import { type Moment, runUnlessCompacted } from "../../store/store.ts";
import type { Version } from "../../store/version.ts";
import type { Call } from "./context.ts";
import { grantLease, transact } from "./methods.ts";
import { type ReadKeys, waitForChange } from "./nextChange.ts";

export type QueueEntry = {
  readonly queue: Interval;
  readonly key: Bytes;
  /** The key's creation revision, which distinguishes this entry from a later one with the same key. */
  readonly createRevision: number;
  readonly lease: bigint;
};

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
 * @throws EtcdError `lostError`, if the entry itself is deleted, for example because its lease expired
 */
export async function enqueueAndWait(
  call: Call,
  request: QueueRequest,
  lostError: EtcdErrorName,
): Promise<QueueEntry> {
  const entry = await enqueue(call, request);
  try {
    await waitUntilFirst(call, entry, lostError);
    return entry;
  } catch (error) {
    const signal = AbortSignal.timeout(cleanupTimeoutMs);
    // If this fails, the entry is deleted when its lease ends.
    executeIfHeld({ ...call, signal }, entry, deleteOp(entry)).catch(() => undefined);
    throw error;
  }
}

async function enqueue(
  call: Call,
  { name, lease: requestedLease, value }: QueueRequest,
): Promise<QueueEntry> {
  const queue = getQueueInterval(name);
  const lease =
    requestedLease === 0n
      ? (await grantLease(call, { ID: 0n, TTL: leaseSeconds })).ID
      : requestedLease;
  const key = toBytes(`${name}/${lease.toString(16)}`);
  const { succeeded, header, responses } = await transact(call, {
    compare: [create(schema.compare, { target: "CREATE", key, create_revision: 0 })],
    success: [operation({ request_put: create(schema.putRequest, { key, value, lease }) })],
    failure: [operation({ request_range: create(schema.rangeRequest, { key }) })],
  });
  const existing = succeeded ? null : responses[0]?.response_range?.kvs[0];
  const createRevision = existing?.create_revision ?? header?.revision ?? 0;
  const entry = { queue, key, createRevision, lease };
  if (existing != null && existing.value !== value)
    await executeIfHeld(call, entry, putOp(entry, value));
  return entry;
}

/**
 * Executes an operation only if the entry's key still exists with the same creation revision.
 * @returns whether the operation was executed
 */
export async function executeIfHeld(
  call: Call,
  { key, createRevision }: Pick<QueueEntry, "key" | "createRevision">,
  op: schema.RequestOp,
): Promise<boolean> {
  const isHeld = create(schema.compare, { target: "CREATE", key, create_revision: createRevision });
  const { succeeded } = await transact(call, { compare: [isHeld], success: [op], failure: [] });
  return succeeded;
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

/** @throws EtcdError `lostError`; deadline if the call ends first */
async function waitUntilFirst(
  call: Call,
  entry: QueueEntry,
  lostError: EtcdErrorName,
): Promise<void> {
  while (!call.signal.aborted) {
    const keysToWatch = await call.service.store.read("local", (store, revisions) =>
      clientWork.runSteps(
        runUnlessCompacted(findKeysToWatch(entry, store.data, revisions, lostError), {
          store,
          at: revisions,
        }),
      ),
    );
    if (keysToWatch === null) continue;
    if (keysToWatch.intervals.length === 0) return;
    await waitForChange(call, keysToWatch);
  }
  throw new EtcdError("deadline");
}

/** @returns the keys that have to change before the entry can be first; none if it is first */
function* findKeysToWatch(
  { queue, key, createRevision }: QueueEntry,
  data: Keyspace,
  revisions: Moment,
  lostError: EtcdErrorName,
): Steps<ReadKeys> {
  const revision = revisions.data;
  // This node may not have applied the entry yet.
  if (revision < createRevision) return { intervals: [singleKey(key)], revision };
  if (versionAt(data, key, revision)?.createRevision !== createRevision)
    throw new EtcdError(lostError);
  const predecessor = yield* findPredecessor(data, queue, revisions, createRevision);
  return {
    intervals: predecessor === null ? [] : [singleKey(key), singleKey(predecessor.key)],
    revision,
  };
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
