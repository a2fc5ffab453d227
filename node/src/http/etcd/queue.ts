/**
 * Queues for what only one client may hold at a time. Each client has a key below the queue's name, named after its
 * lease, and the oldest key is first. etcd's own clients use the same keys, so all of them share one queue.
 */

import { clientWork } from "../../runtime/lib/clientWork.ts";
import { EtcdError, type EtcdErrorName } from "../../stateMachine/etcd/errors.ts";
import { create } from "../../stateMachine/etcd/message.ts";
import * as schema from "../../stateMachine/etcd/schema.ts";
import { type Bytes, bytesOf, type Interval, only, startingWith } from "../../store/bytes.ts";
import { type Keyspace, versionAt, visitInSteps } from "../../store/keyspace.ts";
import type { Steps } from "../../store/steps.ts";
import { type Moment, whileKept } from "../../store/store.ts";
import type { Version } from "../../store/version.ts";
import type { Call } from "./context.ts";
import { grantLease, transact } from "./methods.ts";
import { nextChange, type ReadKeys } from "./nextChange.ts";

export type Place = {
  readonly queue: Interval;
  readonly key: Bytes;
  /** The key's creation revision: it tells this place from a later one with the same key. */
  readonly since: number;
  readonly lease: bigint;
};

type Wanted = {
  readonly name: Bytes;
  /** 0 for a new lease, which lasts a minute and is not kept alive. */
  readonly lease: bigint;
  readonly value: Bytes;
};

const leaseSeconds = 60;
/** Time to give up a place that nobody waits in any more. */
const leavingMsMax = 10_000;

export function queueOf(name: Bytes): Interval {
  return startingWith(bytesOf(`${name}/`));
}

/**
 * Waits until all earlier places are gone. A lease has one place, so a client that asks again gets the same one.
 *
 * @throws EtcdError `lost`, if the place itself is gone, for example with its lease
 */
export async function takeTurn(call: Call, wanted: Wanted, lost: EtcdErrorName): Promise<Place> {
  const place = await takePlace(call, wanted);
  try {
    await untilFirst(call, place, lost);
    return place;
  } catch (error) {
    const signal = AbortSignal.timeout(leavingMsMax);
    // If this fails, the place goes with its lease.
    whileHeld({ ...call, signal }, place, deletionOf(place)).catch(() => undefined);
    throw error;
  }
}

async function takePlace(call: Call, { name, lease: given, value }: Wanted): Promise<Place> {
  const lease = given === 0n ? (await grantLease(call, { ID: 0n, TTL: leaseSeconds })).ID : given;
  const key = bytesOf(`${name}/${lease.toString(16)}`);
  const { succeeded, header, responses } = await transact(call, {
    compare: [create(schema.compare, { target: "CREATE", key, create_revision: 0 })],
    success: [operation({ request_put: create(schema.putRequest, { key, value, lease }) })],
    failure: [operation({ request_range: create(schema.rangeRequest, { key }) })],
  });
  const held = succeeded ? null : responses[0]?.response_range?.kvs[0];
  const since = held?.create_revision ?? header?.revision ?? 0;
  const place = { queue: queueOf(name), key, since, lease };
  if (held != null && held.value !== value) await whileHeld(call, place, putOf(place, value));
  return place;
}

/** Carries out an operation only while the place is held. @returns whether it did */
export async function whileHeld(
  call: Call,
  { key, since }: Pick<Place, "key" | "since">,
  op: schema.RequestOp,
): Promise<boolean> {
  const isHeld = create(schema.compare, { target: "CREATE", key, create_revision: since });
  const { succeeded } = await transact(call, { compare: [isHeld], success: [op], failure: [] });
  return succeeded;
}

export function deletionOf({ key }: Pick<Place, "key">): schema.RequestOp {
  return operation({ request_delete_range: create(schema.deleteRangeRequest, { key }) });
}

/** Without a lease in `place`, the key keeps its own. */
export function putOf({ key, lease }: Pick<Place, "key" | "lease">, value: Bytes) {
  const ignore_lease = lease === 0n;
  const request_put = create(schema.putRequest, { key, value, lease, ignore_lease });
  return operation({ request_put });
}

function operation(op: Partial<schema.RequestOp>): schema.RequestOp {
  return create(schema.requestOp, op);
}

/** @throws EtcdError `lost`; deadline if the call ends first */
async function untilFirst(call: Call, place: Place, lost: EtcdErrorName): Promise<void> {
  while (!call.signal.aborted) {
    const awaited = await call.service.store.read("local", (store, at) =>
      clientWork.runSteps(whileKept(findAwaited(place, store.data, at, lost), { store, at })),
    );
    if (awaited === null) continue;
    if (awaited.intervals.length === 0) return;
    await nextChange(call, awaited);
  }
  throw new EtcdError("deadline");
}

/** @returns the keys that have to change before the place can be first; none if it is first */
function* findAwaited(
  { queue, key, since }: Place,
  data: Keyspace,
  at: Moment,
  lost: EtcdErrorName,
): Steps<ReadKeys> {
  const revision = at.data;
  // This node may not have heard of the place yet.
  if (revision < since) return { intervals: [only(key)], revision };
  if (versionAt(data, key, revision)?.createRevision !== since) throw new EtcdError(lost);
  const ahead = yield* lastBefore(data, queue, at, since);
  return { intervals: ahead === null ? [] : [only(key), only(ahead.key)], revision };
}

/** Waiting for a single predecessor means that each departure wakes few clients. */
function* lastBefore(
  data: Keyspace,
  queue: Interval,
  at: Moment,
  since: number,
): Steps<Version | null> {
  let last: Version | null = null;
  yield* visitInSteps(data, queue, at.data, (version) => {
    const { createRevision } = version;
    if (createRevision < since && createRevision > (last?.createRevision ?? 0)) last = version;
    return true;
  });
  return last;
}
