import { expect, test } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { EtcdError } from "../../../../node/src/stateMachine/etcd/errors.ts";
import { encodeLeaseId } from "../../../../node/src/stateMachine/etcd/keyValues.ts";
import { attach, grant } from "../../../../node/src/stateMachine/etcd/leases.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { allRights, type Rights } from "../../../../node/src/stateMachine/etcd/rights.ts";
import {
  putRequest,
  requestOp,
  txnRequest,
} from "../../../../node/src/stateMachine/etcd/schema.ts";
import { createWriteExecutor, txn } from "../../../../node/src/stateMachine/etcd/txn.ts";
import { beginTransaction, noLeaseTimers } from "../../../../node/src/stateMachine/transaction.ts";
import { sha256Bytes } from "../../../../node/src/storage/digest.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { emptyStore } from "../../../../node/src/store/store.ts";

const existingKeyCount = 100;

/** Puts 50 keys on a lease that has a hundred. @returns how often the lease's keys were iterated */
function putOnLease(rights: Rights): number {
  const position = { index: 1, term: term(1), timeMs: 0 };
  const transaction = beginTransaction(emptyStore(), position, {
    writes: [],
    makeSalt: () => toBytes("s".repeat(16)),
    leaseTimes: noLeaseTimers,
    formerTerm: null,
    caller: null,
    externalAuth: {},
    quota: {},
    sha256: sha256Bytes,
    guardedIntervals: [],
  });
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
  expect(() => putOnLease({ ...allRights, requireWrite })).toThrow("permission denied");
});
