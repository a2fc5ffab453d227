/**
 * Transactions like etcd's. All guards (etcd's compares), including those of nested transactions, are evaluated before
 * anything is written. Later reads see earlier writes, and no key is written twice.
 */

import { type Bytes, type Interval, isWithin, noBytes, singleKey } from "../../store/bytes.ts";
import { type KeyPage, readKeyPage } from "../../store/keyspace.ts";
import { isPrivateKey } from "../../store/privateKeys.ts";
import type { Steps } from "../../store/steps.ts";
import { currentMoment } from "../../store/store.ts";
import { loadValues, visitLoaded } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { entryBytesMax, scannedKeysMax, sortedKeyWeight } from "../limits.ts";
import { refuseNearMiss } from "../private/nearMiss.ts";
import { readLeaseOwner, requireLeaseOwner } from "../private/privateLeases.ts";
import type { Transaction } from "../transaction.ts";
import { requireNoAlarm } from "./alarms.ts";
import { EtcdError, type EtcdErrorName } from "./errors.ts";
import {
  decodeLeaseId,
  encodeLeaseId,
  measureKeyValue,
  readValues,
  toKeyValue,
} from "./keyValues.ts";
import { attach, detach, isGranted, requireWriteOnLeaseKeys } from "./leases.ts";
import { create } from "./message.ts";
import {
  createReadView,
  type ReadView,
  range,
  resolveRevision,
  sortsAll,
  toInterval,
} from "./range.ts";
import type { Rights } from "./rights.ts";
import {
  type Compare,
  createHeader,
  type DeleteRangeRequest,
  type DeleteRangeResponse,
  deleteRangeResponse,
  type KeyValue,
  type PutRequest,
  type PutResponse,
  type RangeRequest,
  type RangeResponse,
  type RequestOp,
  type ResponseOp,
  responseOp,
  type TxnRequest,
  type TxnResponse,
} from "./schema.ts";
import { visibleIntervals } from "./visibleKeys.ts";

export const opsMax = 128;

/** Executes the chosen operations, either in the leader's transaction or read-only. */
export type TxnExecutor = {
  readonly rights: Rights;
  /** Called for each key that either branch puts, before the caller's permissions are checked. @throws EtcdError */
  readonly checkPutKey: (key: Bytes) => void;
  /** Reads keys for the guards. */
  readonly readPage: (interval: Interval) => KeyPage;
  /** Called before any operation reads this interval. @throws EtcdError */
  readonly checkScanLimit: (interval: Interval, weightPerKey: number) => void;
  /** @throws EtcdError */
  readonly checkPut: (request: PutRequest) => Steps<void>;
  /** @throws EtcdError */
  readonly checkRevision: (revision: number) => void;
  readonly range: (request: RangeRequest) => Steps<RangeResponse>;
  readonly put: (request: PutRequest) => Steps<PutResponse>;
  readonly deleteRange: (request: DeleteRangeRequest) => Steps<DeleteRangeResponse>;
};

/** @throws EtcdError before anything is written */
export function* txn(executor: TxnExecutor, request: TxnRequest): Steps<TxnResponse> {
  validateTxn(request);
  collectWrites(request.success);
  collectWrites(request.failure);
  executor.rights.requireUser();
  checkPutKeys(executor, request);
  requireRights(executor.rights, request);
  checkGuardScanLimit(executor, request);
  const chosen = yield* chooseBranch(executor, request);
  // Check all operations before anything is written. As in etcd, puts are checked first.
  const ops = flattenOps(chosen);
  for (const { request_put } of ops)
    if (request_put !== null) yield* executor.checkPut(request_put);
  for (const { request_range } of ops) {
    if (request_range !== null) executor.checkRevision(request_range.revision);
  }
  for (const { request_range } of ops) {
    if (request_range === null) continue;
    const interval = toInterval(request_range.key, request_range.range_end);
    executor.checkScanLimit(interval, sortsAll(request_range) ? sortedKeyWeight : 1);
  }
  return yield* executeBranch(executor, chosen);
}

function checkPutKeys(executor: TxnExecutor, { success, failure }: TxnRequest): void {
  for (const { request_put, request_txn } of [...success, ...failure]) {
    if (request_put !== null) executor.checkPutKey(request_put.key);
    if (request_txn !== null) checkPutKeys(executor, request_txn);
  }
}

/** Counts the keys that a transaction's guards read, including the guards of nested transactions. */
function checkGuardScanLimit(executor: TxnExecutor, request: TxnRequest): void {
  for (const { key, range_end } of request.compare)
    executor.checkScanLimit(toInterval(key, range_end), 1);
  for (const { request_txn } of [...request.success, ...request.failure])
    if (request_txn !== null) checkGuardScanLimit(executor, request_txn);
}

/**
 * Checks the rights for both branches, including nested ones: which branch is executed reveals what a guard has read.
 */
function requireRights(rights: Rights, { compare, success, failure }: TxnRequest): void {
  for (const { key, range_end } of compare) rights.requireRead(toInterval(key, range_end));
  for (const op of [...success, ...failure]) {
    const { request_range, request_put, request_delete_range, request_txn } = op;
    if (request_range !== null) {
      rights.requireRead(toInterval(request_range.key, request_range.range_end));
    }
    if (request_put !== null) {
      const { key, prev_kv } = request_put;
      rights.requireWrite(singleKey(key));
      if (prev_kv) rights.requireRead(singleKey(key));
    }
    if (request_delete_range !== null) {
      const { key, range_end, prev_kv } = request_delete_range;
      rights.requireWrite(toInterval(key, range_end));
      if (prev_kv) rights.requireRead(toInterval(key, range_end));
    }
    if (request_txn !== null) requireRights(rights, request_txn);
  }
}

function flattenOps({ ops }: ChosenBranch, flattened: RequestOp[] = []): readonly RequestOp[] {
  for (const op of ops) {
    if ("ops" in op) flattenOps(op, flattened);
    else flattened.push(op);
  }
  return flattened;
}

/** Whether the transaction contains no writes, so that any member can serve it. */
export function isReadOnly({ success, failure }: TxnRequest): boolean {
  return [...success, ...failure].every(
    (op) => op.request_range !== null || (op.request_txn !== null && isReadOnly(op.request_txn)),
  );
}

type ChosenBranch = {
  readonly succeeded: boolean;
  readonly ops: readonly (RequestOp | ChosenBranch)[];
};

function* chooseBranch(
  executor: TxnExecutor,
  { compare, success, failure }: TxnRequest,
): Steps<ChosenBranch> {
  let succeeded = true;
  for (const guard of compare) succeeded &&= yield* evaluateGuard(executor, guard);
  const ops: (RequestOp | ChosenBranch)[] = [];
  for (const op of succeeded ? success : failure) {
    ops.push(op.request_txn === null ? op : yield* chooseBranch(executor, op.request_txn));
  }
  return { succeeded, ops };
}

function* executeBranch(
  executor: TxnExecutor,
  { succeeded, ops }: ChosenBranch,
): Steps<TxnResponse> {
  const responses: ResponseOp[] = [];
  for (const op of ops) {
    if ("ops" in op) {
      const nestedResponse = yield* executeBranch(executor, op);
      const response_txn = { ...nestedResponse, header: createHeader(0) };
      responses.push(create(responseOp, { response_txn }));
    } else responses.push(yield* executeOp(executor, op));
  }
  return { header: null, succeeded, responses };
}

/** @param op has exactly one request, which is not a transaction */
function* executeOp(executor: TxnExecutor, op: RequestOp): Steps<ResponseOp> {
  const { request_range, request_put, request_delete_range } = op;
  return {
    response_range: request_range && (yield* executor.range(request_range)),
    response_put: request_put && (yield* executor.put(request_put)),
    response_delete_range:
      request_delete_range && (yield* executor.deleteRange(request_delete_range)),
    response_txn: null,
  };
}

/** Every key in the interval must pass. If the interval has no keys, the guard is checked against zeros. */
function* evaluateGuard({ readPage }: TxnExecutor, guard: Compare): Steps<boolean> {
  let keyCount = 0;
  for (const interval of visibleIntervals(toInterval(guard.key, guard.range_end))) {
    let rest: Interval | null = interval;
    while (rest !== null) {
      const page = readPage(rest);
      const passes = (version: Version) => guardPasses(guard, version);
      const isByValue = guard.target === "VALUE";
      if (!(isByValue ? yield* visitLoaded(page.versions, passes) : page.versions.every(passes))) {
        return false;
      }
      keyCount += page.versions.length;
      rest = page.rest;
      if (rest !== null) yield;
    }
  }
  // A missing value cannot be distinguished from an empty value, so a guard on a missing key's value always fails.
  return keyCount > 0 || (guard.target !== "VALUE" && guardPasses(guard, null));
}

function guardPasses(guard: Compare, version: Version | null): boolean {
  const order = compareToGuard(guard, version);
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

function compareToGuard(guard: Compare, version: Version | null): number {
  switch (guard.target) {
    case "VERSION":
      return compareValues(version?.version ?? 0, guard.version ?? 0);
    case "CREATE":
      return compareValues(version?.createRevision ?? 0, guard.create_revision ?? 0);
    case "MOD":
      return compareValues(version?.modRevision ?? 0, guard.mod_revision ?? 0);
    case "VALUE":
      return compareValues(version?.value ?? "", guard.value ?? "");
    case "LEASE":
      return compareValues(decodeLeaseId(version?.lease ?? noBytes), guard.lease ?? 0n);
    default:
      return guard.target satisfies never;
  }
}

function compareValues<Value extends number | bigint | string>(a: Value, b: Value): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** Checks that do not depend on the store's content. @throws EtcdError emptyKey, tooManyOps, … */
function validateTxn({ compare, success, failure }: TxnRequest, opsLeft = opsMax): void {
  const nestedOpsLeft = opsLeft - Math.max(compare.length, success.length, failure.length);
  if (nestedOpsLeft < 0) throw new EtcdError("tooManyOps");
  if (compare.some(({ key }) => key === "")) throw new EtcdError("emptyKey");
  for (const op of [...success, ...failure]) {
    const requestCount = countRequests(op);
    if (requestCount === 0) throw new EtcdError("keyNotFound");
    if (requestCount > 1) throw new EtcdError("severalRequests");
    const keyed = op.request_delete_range ?? op.request_range;
    if (keyed?.key === "") throw new EtcdError("emptyKey");
    if (op.request_put !== null) checkPut(op.request_put);
    if (op.request_txn !== null) validateTxn(op.request_txn, nestedOpsLeft);
  }
}

function countRequests(op: RequestOp): number {
  const requests = [op.request_range, op.request_put, op.request_delete_range, op.request_txn];
  return requests.reduce((count, request) => (request === null ? count : count + 1), 0);
}

/** The keys and intervals that operations may write. */
type WrittenKeys = { readonly puts: ReadonlySet<Bytes>; readonly deletions: readonly Interval[] };

/**
 * No key may be put twice, or both put and deleted. The two branches of a nested transaction may write the same key, as
 * only one of them is executed.
 *
 * The rules and their order are etcd's. As in etcd, two kinds of deletion may cover keys that were put: an open-ended
 * deletion, and a deletion in a later nested transaction.
 *
 * @throws EtcdError duplicateKey
 */
function collectWrites(ops: readonly RequestOp[]): WrittenKeys {
  const puts = new Set<Bytes>();
  const deletions: Interval[] = [];
  for (const { request_delete_range: deleted } of ops)
    if (deleted !== null) deletions.push(deletionInterval(deleted));
  const add = (key: Bytes, allowedDuplicates: ReadonlySet<Bytes>): void => {
    const isDuplicate = puts.has(key) && !allowedDuplicates.has(key);
    if (isDuplicate || deletions.some((interval) => isWithin(key, interval))) {
      throw new EtcdError("duplicateKey");
    }
    puts.add(key);
  };
  for (const { request_txn: nested } of ops) {
    if (nested === null) continue;
    const [success, failure] = [collectWrites(nested.success), collectWrites(nested.failure)];
    for (const key of success.puts) add(key, noKeys);
    for (const key of failure.puts) add(key, success.puts);
    deletions.push(...success.deletions, ...failure.deletions);
  }
  for (const { request_put: put } of ops) if (put !== null) add(put.key, noKeys);
  return { puts, deletions };
}

const noKeys: ReadonlySet<Bytes> = new Set();

function deletionInterval({ key, range_end }: DeleteRangeRequest): Interval {
  return range_end === "" ? singleKey(key) : { from: key, to: range_end };
}

function checkPut({ key, value, lease, ignore_value, ignore_lease }: PutRequest): void {
  if (key === "") throw new EtcdError("emptyKey");
  if (ignore_value && value !== "") throw new EtcdError("valueProvided");
  if (ignore_lease && lease !== 0n) throw new EtcdError("leaseProvided");
}

/**
 * Executes operations that write to the store.
 *
 * The generator functions are declared outside, because V8 builds a new prototype for each closure of one.
 */
export function createWriteExecutor(transaction: Transaction): TxnExecutor {
  const { store } = transaction;
  const { data } = store;
  const currentView = () => createReadView(store, currentMoment(store));
  const checkResponseSize = createResponseLimit();
  let keysLeft = scannedKeysMax;
  const checkedLeases = new Set<bigint>();
  return {
    rights: transaction.rights,
    checkPutKey: (key) => refuseNearMiss(transaction.caller, key),
    readPage: (interval) => readKeyPage(data, interval, Number.POSITIVE_INFINITY),
    checkScanLimit(interval, weightPerKey) {
      // An interval that ends before it begins has a negative count.
      for (const each of visibleIntervals(interval)) {
        keysLeft -= Math.max(0, transaction.count("data", each)) * weightPerKey;
      }
      if (keysLeft < 0) throw new EtcdError("tooManyKeys");
    },
    checkPut: (request) => checkPutInStore(transaction, request, checkedLeases),
    checkRevision: (revision) => requireReadableRevision(currentView(), revision),
    range: (request) => rangeWithinLimit(checkResponseSize, currentView(), request),
    put: (request) => putWithinLimit(transaction, request, checkResponseSize),
    deleteRange: (request) => deleteRange(transaction, request, checkResponseSize),
  };
}

/** @param checkedLeases each lease is checked only once. Otherwise every put would check all keys of its lease again. */
function* checkPutInStore(
  transaction: Transaction,
  request: PutRequest,
  checkedLeases: Set<bigint>,
): Steps<void> {
  requireNoAlarm(transaction);
  requireLease(transaction, request);
  if (checksLeasedKeys(transaction, request) && !checkedLeases.has(request.lease)) {
    yield* requireWriteOnLeaseKeys(transaction, encodeLeaseId(request.lease));
    checkedLeases.add(request.lease);
  }
  requireExistingKey(transaction, request);
}

function* putWithinLimit(
  transaction: Transaction,
  request: PutRequest,
  checkResponseSize: (kv: KeyValue) => void,
): Steps<PutResponse> {
  if (readsPreviousValue(request)) yield* loadValues([transaction.get("data", request.key)]);
  const prev_kv = put(transaction, request);
  if (prev_kv !== null) {
    checkResponseSize(prev_kv);
    yield* readValues([prev_kv]);
  }
  return { header: createHeader(transaction.store.data.revision), prev_kv };
}

/**
 * The same as `txn` for one put without guards, but cheaper. Do not use it if `checksLeasedKeys` or
 * `readsPreviousValue` is true for the put.
 *
 * @throws EtcdError before anything is written
 */
export function executeSinglePut(transaction: Transaction, request: PutRequest): PutResponse {
  const { rights } = transaction;
  const key = singleKey(request.key);
  checkPut(request);
  rights.requireUser();
  refuseNearMiss(transaction.caller, request.key);
  rights.requireWrite(key);
  if (request.prev_kv) rights.requireRead(key);
  requireNoAlarm(transaction);
  requireLease(transaction, request);
  requireExistingKey(transaction, request);
  const prev_kv = put(transaction, request);
  return { header: createHeader(transaction.store.data.revision), prev_kv };
}

/** Within a transaction, a negative revision counts as compacted once the store has been compacted. */
function requireReadableRevision(view: ReadView, revision: number): void {
  if (revision < 0 && view.compacted > 0) throw new EtcdError("compacted");
  resolveRevision(view, revision);
}

export function readsPreviousValue({ prev_kv, ignore_value }: PutRequest): boolean {
  return prev_kv || ignore_value;
}

/** Whether the caller's rights to all other keys of the put's lease have to be checked. */
export function checksLeasedKeys({ rights }: Transaction, { lease }: PutRequest): boolean {
  return lease !== 0n && !rights.isUnrestricted;
}

function requireLease(transaction: Transaction, { key, lease: id }: PutRequest): void {
  if (id === 0n) return;
  const lease = encodeLeaseId(id);
  if (!isGranted(transaction, lease)) throw new EtcdError("leaseNotFound");
  requireLeaseOwner(transaction, lease);
  if (isPrivateKey(key) && readLeaseOwner(transaction.lookup, lease) === null)
    throw new EtcdError("foreignLease");
}

/** A put that keeps the key's value or lease needs the key to exist. */
function requireExistingKey(
  { get }: Transaction,
  { key, ignore_value, ignore_lease }: PutRequest,
): void {
  if ((ignore_value || ignore_lease) && get("data", key) === null)
    throw new EtcdError("keyNotFound");
}

/** @returns the previous version, if the request asks for it */
function put(transaction: Transaction, request: PutRequest): KeyValue | null {
  const { key, prev_kv, ignore_value, ignore_lease } = request;
  const previous = transaction.get("data", key);
  const value = ignore_value ? (previous?.value ?? noBytes) : request.value;
  const previousLease = previous?.lease ?? noBytes;
  const lease = ignore_lease ? previousLease : encodeLeaseId(request.lease);
  transaction.put("data", key, value, lease);
  if (previousLease !== lease) {
    detach(transaction, previousLease, key);
    if (lease !== "") attach(transaction, lease, key);
  }
  return prev_kv && previous !== null ? toKeyValue(previous) : null;
}

function* deleteRange(
  transaction: Transaction,
  { key, range_end, prev_kv }: DeleteRangeRequest,
  checkResponseSize: ReturnType<typeof createResponseLimit>,
): Steps<DeleteRangeResponse> {
  const previous: KeyValue[] = [];
  let deleted = 0;
  const onDeleted = (version: Version): void => {
    deleted += 1;
    detach(transaction, version.lease, version.key);
    if (!prev_kv) return;
    const kv = toKeyValue(version);
    checkResponseSize(kv, "deletedTooLarge");
    previous.push(kv);
  };
  // The entry lists each visible interval, so whoever applies it needs no rule about hidden keys.
  for (const interval of visibleIntervals(toInterval(key, range_end))) {
    yield* transaction.deleteInSteps("data", interval, onDeleted);
  }
  yield* readValues(previous);
  const { revision } = transaction.store.data;
  return create(deleteRangeResponse, {
    header: createHeader(revision),
    deleted,
    prev_kvs: previous,
  });
}

/**
 * Limits the total response size of a transaction's operations. Without a limit, operations that each read one large
 * key would block the node for seconds.
 *
 * @returns a function to call with each key of the response.
 * @throws EtcdError
 */
function createResponseLimit(): (kv: KeyValue, error?: EtcdErrorName) => void {
  let bytesLeft = entryBytesMax;
  return (kv, error = "responseTooLarge") => {
    bytesLeft -= measureKeyValue(kv);
    if (bytesLeft < 0) throw new EtcdError(error);
  };
}

function* rangeWithinLimit(
  checkResponseSize: (kv: KeyValue) => void,
  view: ReadView,
  request: RangeRequest,
): Steps<RangeResponse> {
  const response = yield* range(view, request);
  for (const keyValue of response.kvs) checkResponseSize(keyValue);
  yield* readValues(response.kvs);
  return response;
}

/** Executes transactions that only read. */
export function createReadExecutor(view: ReadView, rights: Rights): TxnExecutor {
  const refuse = (): never => {
    throw new Error("a transaction that only reads has tried to write");
  };
  const checkResponseSize = createResponseLimit();
  return {
    rights,
    readPage: (interval) => readKeyPage(view.data, interval, view.revision),
    // No limit is needed: this runs in steps, and other requests are served meanwhile.
    checkScanLimit: () => undefined,
    checkPutKey: refuse,
    checkPut: refuse,
    checkRevision: (revision) => requireReadableRevision(view, revision),
    range: (request) => rangeWithinLimit(checkResponseSize, view, request),
    put: refuse,
    deleteRange: refuse,
  };
}
