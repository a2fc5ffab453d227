/**
 * Transactions like etcd's. All guards, including those of nested transactions, are evaluated before anything is
 * written. Later reads see earlier writes, and no key is written twice.
 */
import { type Bytes, type Interval, isWithin, noBytes, only } from "../../store/bytes.ts";
import { type KeyPage, pageOfKeys } from "../../store/keyspace.ts";
import type { Steps } from "../../store/steps.ts";
import { loadValues, visitLoaded } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { entryBytesMax, lookedAtMax, lookedAtPerSorted } from "../limits.ts";
import type { Transaction } from "../transaction.ts";
import { requireNoAlarm } from "./alarms.ts";
import { EtcdError, type EtcdErrorName } from "./errors.ts";
import { keyValueOf, leaseBytesOf, leaseIdOf, measureKeyValue, readValues } from "./keyValues.ts";
import { attach, detach, isGranted, requireAllOn } from "./leases.ts";
import { create } from "./message.ts";
import { intervalOf, type Reading, range, revisionFor, sortsAll } from "./range.ts";
import { everything, type Rights } from "./rights.ts";
import {
  type Compare,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  deleteRangeResponse,
  header,
  type KeyValue,
  type PutRequest,
  type PutResponse,
  putResponse,
  type RangeRequest,
  type RangeResponse,
  type RequestOp,
  type ResponseOp,
  responseOp,
  type TxnRequest,
  type TxnResponse,
  txnResponse,
} from "./schema.ts";
import { visibleIn } from "./visibleKeys.ts";

const opsMax = 128;

/** Executes the chosen operations: in the leader's transaction, or only reading. */
export type Hands = {
  readonly rights: Rights;
  /** Reads keys for the guards. */
  readonly pageOf: (interval: Interval) => KeyPage;
  /** Called before any operation reads these intervals. @throws EtcdError */
  readonly mayLookAt: (intervals: readonly Interval[], timesEach?: number) => void;
  /** @throws EtcdError */
  readonly mayPut: (request: PutRequest) => Steps<void>;
  /** @throws EtcdError */
  readonly mayRead: (revision: number) => void;
  readonly range: (request: RangeRequest) => Steps<RangeResponse>;
  readonly put: (request: PutRequest) => Steps<PutResponse>;
  readonly deleteRange: (request: DeleteRangeRequest) => Steps<DeleteRangeResponse>;
};

/** @throws EtcdError before anything is written */
export function* txn(hands: Hands, request: TxnRequest): Steps<TxnResponse> {
  check(request);
  writtenBy(request.success);
  writtenBy(request.failure);
  hands.rights.requireUser();
  requireRights(hands.rights, request);
  hands.mayLookAt(guardedBy(request));
  const chosen = yield* choose(hands, request);
  // Check all operations before the first one writes, puts first as in etcd.
  const ops = [...opsOf(chosen)];
  for (const { request_put } of ops) if (request_put !== null) yield* hands.mayPut(request_put);
  for (const { request_range } of ops) {
    if (request_range !== null) hands.mayRead(request_range.revision);
  }
  const ranges = ops.flatMap(({ request_range }) => request_range ?? []);
  const [sorted, others] = [ranges.filter(sortsAll), ranges.filter((each) => !sortsAll(each))];
  hands.mayLookAt(sorted.map(intervalIn), lookedAtPerSorted);
  hands.mayLookAt(others.map(intervalIn));
  return yield* carryOut(hands, chosen);
}

/** The intervals read by its guards, including those of nested transactions. */
function guardedBy({ compare, success, failure }: TxnRequest): readonly Interval[] {
  const nested = [...success, ...failure].flatMap(({ request_txn }) => request_txn ?? []);
  const own = compare.map(({ key, range_end }) => intervalOf(key, range_end));
  return [...own, ...nested.flatMap(guardedBy)];
}

/**
 * Checks the rights for both branches, including nested ones: which branch is executed reveals what a guard has read.
 */
function requireRights(rights: Rights, { compare, success, failure }: TxnRequest): void {
  for (const { key, range_end } of compare) rights.requireRead(intervalOf(key, range_end));
  for (const op of [...success, ...failure]) {
    const { request_range, request_put, request_delete_range, request_txn } = op;
    if (request_range !== null) {
      rights.requireRead(intervalOf(request_range.key, request_range.range_end));
    }
    if (request_put !== null) {
      const { key, prev_kv } = request_put;
      rights.requireWrite(only(key));
      if (prev_kv) rights.requireRead(only(key));
    }
    if (request_delete_range !== null) {
      const { key, range_end, prev_kv } = request_delete_range;
      rights.requireWrite(intervalOf(key, range_end));
      if (prev_kv) rights.requireRead(intervalOf(key, range_end));
    }
    if (request_txn !== null) requireRights(rights, request_txn);
  }
}

function* opsOf({ ops }: Chosen): Generator<RequestOp, void> {
  for (const op of ops) {
    if ("ops" in op) yield* opsOf(op);
    else yield op;
  }
}

/** Whether it contains no writes, so that any member can answer it. */
export function isReadOnly({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].every(
    (op) => op.request_range !== null || (op.request_txn !== null && isReadOnly(op.request_txn)),
  );
}

type Chosen = {
  readonly succeeded: boolean;
  readonly ops: readonly (RequestOp | Chosen)[];
};

function* choose(hands: Hands, { compare, success, failure }: TxnRequest): Steps<Chosen> {
  let succeeded = true;
  for (const guard of compare) succeeded &&= yield* holds(hands, guard);
  const ops: (RequestOp | Chosen)[] = [];
  for (const op of succeeded ? success : failure) {
    ops.push(op.request_txn === null ? op : yield* choose(hands, op.request_txn));
  }
  return { succeeded, ops };
}

function* carryOut(hands: Hands, { succeeded, ops }: Chosen): Steps<TxnResponse> {
  const responses: ResponseOp[] = [];
  for (const op of ops) {
    if ("ops" in op) {
      const answer = yield* carryOut(hands, op);
      const response_txn = { ...answer, header: create(header, {}) };
      responses.push(create(responseOp, { response_txn }));
    } else responses.push(yield* carryOutOne(hands, op));
  }
  return create(txnResponse, { succeeded, responses });
}

function* carryOutOne(hands: Hands, op: RequestOp): Steps<ResponseOp> {
  const { request_range, request_put, request_delete_range } = op;
  if (request_range !== null) {
    return create(responseOp, { response_range: yield* hands.range(request_range) });
  }
  if (request_put !== null)
    return create(responseOp, { response_put: yield* hands.put(request_put) });
  if (request_delete_range === null) return create(responseOp, {});
  return create(responseOp, {
    response_delete_range: yield* hands.deleteRange(request_delete_range),
  });
}

/** Every key of the interval must pass. If there is none, the guard is checked against zeros. */
function* holds({ pageOf }: Hands, guard: Compare): Steps<boolean> {
  let found = 0;
  for (const part of visibleIn(intervalOf(guard.key, guard.range_end))) {
    let rest: Interval | null = part;
    while (rest !== null) {
      const page = pageOf(rest);
      const passes = (version: Version) => isTrue(guard, version);
      const isByValue = guard.target === "VALUE";
      if (!(isByValue ? yield* visitLoaded(page.versions, passes) : page.versions.every(passes))) {
        return false;
      }
      found += page.versions.length;
      rest = page.rest;
      if (rest !== null) yield;
    }
  }
  // A missing value cannot be told from an empty one, so no guard on it passes.
  return found > 0 || (guard.target !== "VALUE" && isTrue(guard, null));
}

function isTrue(guard: Compare, version: Version | null): boolean {
  const order = compared(guard, version);
  switch (guard.result) {
    case "EQUAL":
      return order === 0;
    case "NOT_EQUAL":
      return order !== 0;
    case "GREATER":
      return order > 0;
    case "LESS":
      return order < 0;
    default:
      return guard.result satisfies never;
  }
}

function compared(guard: Compare, version: Version | null): number {
  switch (guard.target) {
    case "VERSION":
      return orderOf(version?.version ?? 0, guard.version ?? 0);
    case "CREATE":
      return orderOf(version?.createRevision ?? 0, guard.create_revision ?? 0);
    case "MOD":
      return orderOf(version?.modRevision ?? 0, guard.mod_revision ?? 0);
    case "VALUE":
      return orderOf(version?.value ?? "", guard.value ?? "");
    case "LEASE":
      return orderOf(leaseIdOf(version?.lease ?? noBytes), guard.lease ?? 0n);
    default:
      return guard.target satisfies never;
  }
}

function orderOf<Value extends number | bigint | string>(a: Value, b: Value): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** Checks that do not depend on the store's content. @throws EtcdError emptyKey, tooManyOps, … */
function check({ compare, success, failure }: TxnRequest, opsLeft = opsMax): void {
  const left = opsLeft - Math.max(compare.length, success.length, failure.length);
  if (left < 0) throw new EtcdError("tooManyOps");
  if (compare.some(({ key }) => key === "")) throw new EtcdError("emptyKey");
  for (const op of [...success, ...failure]) {
    const requests = Object.values(op).filter((request) => request !== null);
    if (requests.length === 0) throw new EtcdError("keyNotFound");
    if (requests.length > 1) throw new EtcdError("severalRequests");
    const keyed = op.request_delete_range ?? op.request_range;
    if (keyed?.key === "") throw new EtcdError("emptyKey");
    if (op.request_put !== null) checkPut(op.request_put);
    if (op.request_txn !== null) check(op.request_txn, left);
  }
}

/** The keys and intervals that operations may write. */
type Written = { readonly puts: ReadonlySet<Bytes>; readonly deletions: readonly Interval[] };

/**
 * No key may be put twice, or both put and deleted. The two branches of a nested transaction may write the same key,
 * as only one of them is executed.
 *
 * The rules and their order are etcd's: a deletion up to the last key, and one in a later nested
 * transaction, may cover keys that were put.
 *
 * @throws EtcdError duplicateKey
 */
function writtenBy(ops: readonly RequestOp[]): Written {
  const puts = new Set<Bytes>();
  const deletions = ops.flatMap(({ request_delete_range: deleted }) =>
    deleted === null ? [] : [deletionOf(deleted)],
  );
  const add = (key: Bytes, mayStand: ReadonlySet<Bytes>): void => {
    const isTwice = puts.has(key) && !mayStand.has(key);
    if (isTwice || deletions.some((interval) => isWithin(key, interval))) {
      throw new EtcdError("duplicateKey");
    }
    puts.add(key);
  };
  for (const { request_txn: nested } of ops) {
    if (nested === null) continue;
    const [success, failure] = [writtenBy(nested.success), writtenBy(nested.failure)];
    for (const key of success.puts) add(key, none);
    for (const key of failure.puts) add(key, success.puts);
    deletions.push(...success.deletions, ...failure.deletions);
  }
  for (const { request_put: put } of ops) if (put !== null) add(put.key, none);
  return { puts, deletions };
}

const none: ReadonlySet<Bytes> = new Set();

const intervalIn = ({ key, range_end }: RangeRequest) => intervalOf(key, range_end);

function deletionOf({ key, range_end }: DeleteRangeRequest): Interval {
  return range_end === "" ? only(key) : { from: key, to: range_end };
}

function checkPut({ key, value, lease, ignore_value, ignore_lease }: PutRequest): void {
  if (key === "") throw new EtcdError("emptyKey");
  if (ignore_value && value !== "") throw new EtcdError("valueProvided");
  if (ignore_lease && lease !== 0n) throw new EtcdError("leaseProvided");
}

/** Executes operations that write to the store. */
export function writingHands(transaction: Transaction): Hands {
  const { store, compacted } = transaction;
  const { data } = store;
  const reading = () => ({ data, revision: data.revision, compacted });
  const requireRoom = answerRoom();
  let keysLeft = lookedAtMax;
  const judged = new Set<bigint>();
  return {
    rights: transaction.rights,
    pageOf: (interval) => pageOfKeys(data, interval, Number.POSITIVE_INFINITY),
    mayLookAt(intervals, timesEach = 1) {
      // An interval that ends before it begins has a negative count.
      for (const each of intervals.flatMap(visibleIn)) {
        keysLeft -= Math.max(0, transaction.count("data", each)) * timesEach;
      }
      if (keysLeft < 0) throw new EtcdError("tooManyKeys");
    },
    *mayPut(request) {
      requireNoAlarm(transaction);
      requireLease(transaction, request);
      // Otherwise each of many puts would check all keys of its lease.
      if (checksLeasedKeys(transaction, request) && !judged.has(request.lease)) {
        yield* requireAllOn(transaction, leaseBytesOf(request.lease));
        judged.add(request.lease);
      }
      requireKept(transaction, request);
    },
    mayRead: (revision) => mayRead(reading(), revision),
    range: (request) => rangeWithin(requireRoom, reading(), request),
    *put(request) {
      if (readsFormerValue(request)) yield* loadValues([transaction.get("data", request.key)]);
      const done = put(transaction, request);
      if (done.prev_kv !== null) {
        requireRoom(done.prev_kv);
        yield* readValues([done.prev_kv]);
      }
      return { ...done, header: headed(data.revision) };
    },
    deleteRange: (request) => deleteRange(transaction, request, requireRoom),
  };
}

/**
 * The same as `txn` for one put without guards, but cheaper. Not for a put that `checksLeasedKeys` or `readsFormerValue`.
 *
 * @throws EtcdError before anything is written
 */
export function putAlone(transaction: Transaction, request: PutRequest): PutResponse {
  const { rights } = transaction;
  const key = only(request.key);
  checkPut(request);
  rights.requireUser();
  rights.requireWrite(key);
  if (request.prev_kv) rights.requireRead(key);
  requireNoAlarm(transaction);
  requireLease(transaction, request);
  requireKept(transaction, request);
  return put(transaction, request);
}

/** Within a transaction, a negative revision counts as compacted, if any revision is. */
function mayRead(reading: Reading, revision: number): void {
  if (revision < 0 && reading.compacted > 0) throw new EtcdError("compacted");
  revisionFor(reading, revision);
}

export function readsFormerValue({ prev_kv, ignore_value }: PutRequest): boolean {
  return prev_kv || ignore_value;
}

/** Whether the caller's rights to all other keys of the put's lease have to be checked. */
export function checksLeasedKeys({ rights }: Transaction, { lease }: PutRequest): boolean {
  return lease !== 0n && rights !== everything;
}

function requireLease(transaction: Transaction, { lease }: PutRequest): void {
  if (lease !== 0n && !isGranted(transaction, leaseBytesOf(lease))) {
    throw new EtcdError("leaseNotFound");
  }
}

/** A put that keeps the key's value or lease needs the key to exist. */
function requireKept({ get }: Transaction, { key, ignore_value, ignore_lease }: PutRequest): void {
  if ((ignore_value || ignore_lease) && get("data", key) === null)
    throw new EtcdError("keyNotFound");
}

function put(transaction: Transaction, request: PutRequest): PutResponse {
  const { key, prev_kv, ignore_value, ignore_lease } = request;
  const previous = transaction.get("data", key);
  const value = ignore_value ? (previous?.value ?? noBytes) : request.value;
  const before = previous?.lease ?? noBytes;
  const lease = ignore_lease ? before : leaseBytesOf(request.lease);
  transaction.put("data", key, value, lease);
  if (before !== lease) {
    detach(transaction, before, key);
    if (lease !== "") attach(transaction, lease, key);
  }
  return create(putResponse, {
    prev_kv: prev_kv && previous !== null ? keyValueOf(previous) : null,
  });
}

function* deleteRange(
  transaction: Transaction,
  { key, range_end, prev_kv }: DeleteRangeRequest,
  requireRoom: ReturnType<typeof answerRoom>,
): Steps<DeleteRangeResponse> {
  const previous: KeyValue[] = [];
  let deleted = 0;
  const onDeleted = (version: Version): void => {
    deleted += 1;
    detach(transaction, version.lease, version.key);
    if (!prev_kv) return;
    const kv = keyValueOf(version);
    requireRoom(kv, "deletedTooLarge");
    previous.push(kv);
  };
  // The entry names each part, so members of earlier releases delete the same keys.
  for (const part of visibleIn(intervalOf(key, range_end))) {
    yield* transaction.deleteInSteps("data", part, onDeleted);
  }
  yield* readValues(previous);
  const { revision } = transaction.store.data;
  return create(deleteRangeResponse, { header: headed(revision), deleted, prev_kvs: previous });
}

const headed = (revision: number) => create(header, { revision });

/**
 * Limits the total answer of a transaction's operations: if each of them read one large key, this
 * would block the node for seconds.
 *
 * @returns a function to call with each key of the answer. @throws EtcdError
 */
function answerRoom(): (answered: KeyValue, error?: EtcdErrorName) => void {
  let left = entryBytesMax;
  return (answered, error = "answerTooLarge") => {
    left -= measureKeyValue(answered);
    if (left < 0) throw new EtcdError(error);
  };
}

function* rangeWithin(
  requireRoom: (answered: KeyValue) => void,
  reading: Reading,
  request: RangeRequest,
): Steps<RangeResponse> {
  const found = yield* range(reading, request);
  for (const keyValue of found.kvs) requireRoom(keyValue);
  yield* readValues(found.kvs);
  return found;
}

/** Executes transactions that only read. */
export function readingHands(reading: Reading, rights: Rights): Hands {
  const refuse = (): never => {
    throw new Error("a transaction that only reads has tried to write");
  };
  const requireRoom = answerRoom();
  return {
    rights,
    pageOf: (interval) => pageOfKeys(reading.data, interval, reading.revision),
    // No limit is needed: this runs in steps, and others are served meanwhile.
    mayLookAt: () => undefined,
    mayPut: refuse,
    mayRead: (revision) => mayRead(reading, revision),
    range: (request) => rangeWithin(requireRoom, reading, request),
    put: refuse,
    deleteRange: refuse,
  };
}
