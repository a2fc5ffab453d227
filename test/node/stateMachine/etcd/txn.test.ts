import { expect, test } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { EtcdError } from "../../../../node/src/stateMachine/etcd/errors.ts";
import { encodeLeaseId } from "../../../../node/src/stateMachine/etcd/keyValues.ts";
import { attach, grant } from "../../../../node/src/stateMachine/etcd/leases.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { allRights, type Rights } from "../../../../node/src/stateMachine/etcd/rights.ts";
import {
  compare,
  putRequest,
  rangeRequest,
  requestOp,
  txnRequest,
} from "../../../../node/src/stateMachine/etcd/schema.ts";
import { createWriteExecutor, txn } from "../../../../node/src/stateMachine/etcd/txn.ts";
import { scannedKeysMax, sortedKeyWeight } from "../../../../node/src/stateMachine/limits.ts";
import { noProtection } from "../../../../node/src/stateMachine/owners/protection.ts";
import {
  beginTransaction,
  noLeaseTimers,
  type Transaction,
} from "../../../../node/src/stateMachine/transaction.ts";
import { sha256Bytes } from "../../../../node/src/storage/digest.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { emptyStore } from "../../../../node/src/store/store.ts";

const existingKeyCount = 100;

function begin(): Transaction {
  const position = { index: 1, term: term(1), timeMs: 0 };
  return beginTransaction(emptyStore(), position, {
    writes: [],
    makeSalt: () => toBytes("s".repeat(16)),
    leaseTimes: noLeaseTimers,
    caller: null,
    externalAuth: {},
    quota: {},
    sha256: sha256Bytes,
    protection: noProtection,
    guardedIntervals: [],
  });
}

/** Puts 50 keys on a lease that has a hundred. @returns how often the lease's keys were iterated */
function putOnLease(rights: Rights): number {
  const transaction = begin();
  const lease = encodeLeaseId(7n);
  grant(transaction, lease, 60);
  for (let at = 0; at < existingKeyCount; at += 1) attach(transaction, lease, toBytes(`k${at}`));
  let visitCount = 0;
  const visitInSteps: typeof transaction.visitInSteps = (...args) => {
    visitCount += 1;
    return transaction.visitInSteps(...args);
  };
  const success = Array.from({ length: 50 }, (_, at) =>
    create(requestOp, { request_put: create(putRequest, { key: toBytes(`n${at}`), lease: 7n }) }),
  );
  finish(
    txn(
      createWriteExecutor({ ...transaction, rights, visitInSteps }),
      create(txnRequest, { success }),
    ),
  );
  return visitCount;
}

test("puts with a lease do not each check the permissions of all of the lease's keys", () => {
  expect(putOnLease(allRights)).toBe(0);
  const checkedKeys: string[] = [];
  const allowed = () => undefined;
  const limited = {
    ...allRights,
    isUnrestricted: false,
    requireWrite: ({ from }: { from: string }) => checkedKeys.push(from),
  };
  expect(putOnLease({ ...limited, requireRead: allowed })).toBe(1);
  expect(checkedKeys.length).toBeLessThan(existingKeyCount);
});

test("a caller who may not write one key of a lease cannot attach keys to it", () => {
  const requireWrite: Rights["requireWrite"] = ({ from, to }) => {
    const forbidden = "k42";
    if (from <= forbidden && (to === null || to > forbidden)) {
      throw new EtcdError("permissionDenied");
    }
  };
  expect(() => putOnLease({ ...allRights, isUnrestricted: false, requireWrite })).toThrow(
    "permission denied",
  );
});

const key = toBytes("a");
const guards = [create(compare, { key })];
const read = create(requestOp, { request_range: create(rangeRequest, { key }) });
const sortedRead = create(requestOp, {
  request_range: create(rangeRequest, { key, sort_target: "MOD" }),
});
const nestedGuard = create(requestOp, { request_txn: create(txnRequest, { compare: guards }) });

test.each([
  ["a guard", { compare: guards }, 1],
  ["a nested guard in each branch", { success: [nestedGuard], failure: [nestedGuard] }, 2],
  ["the reads of the chosen branch", { success: [read, read], failure: [read] }, 2],
  ["a sorted read", { success: [sortedRead] }, sortedKeyWeight],
])("the limit on scanned keys counts %s", (_name, fields, weight) => {
  function runWithKeys(keyCount: number): void {
    const executor = createWriteExecutor({ ...begin(), count: () => keyCount });
    finish(txn(executor, create(txnRequest, fields)));
  }
  expect(() => runWithKeys(scannedKeysMax / weight)).not.toThrow();
  expect(() => runWithKeys(scannedKeysMax / weight + 1)).toThrow(new EtcdError("tooManyKeys"));
});

test.each(["checkPut", "put"] as const)(
  "the steps of %s have the same prototype in all transactions, so that V8 can optimise them",
  (name) => {
    const findPrototype = () =>
      Object.getPrototypeOf(createWriteExecutor(begin())[name](create(putRequest, { key })));
    expect(findPrototype()).toBe(findPrototype());
  },
);
