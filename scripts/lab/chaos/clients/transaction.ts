/** Generates random transactions, and converts them to etcd requests and their responses to results. */

import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import {
  compare,
  deleteRangeRequest,
  putRequest,
  type RequestOp,
  rangeRequest,
  requestOp,
  type TxnRequest,
  type TxnResponse,
  txnRequest,
} from "../../../../node/src/stateMachine/etcd/schema.ts";
import { prefixInterval, toBytes } from "../../../../node/src/store/bytes.ts";
import type { Random } from "../../../lib/random.ts";
import type { StoredKey, Transaction, TransactionResult } from "../judge/storeHistory.ts";
import { decodeValue, encodeValue } from "../largeValues.ts";

/** The prefix of all keys that transactions touch. */
export const prefix = "chaos/txn/";
const keys = ["a", "b", "c", "d"].map((name) => `${prefix}${name}`);

/**
 * Generates a random transaction. It uses only a few keys, so that clients conflict.
 * @param lastReadKeys the keys that the client read last
 */
export function drawTransaction(
  random: Random,
  id: string,
  lastReadKeys: readonly StoredKey[],
): Transaction {
  const guardedKey = random.pick(keys);
  const modRevision = lastReadKeys.find(({ key }) => key === guardedKey)?.modRevision ?? 0;
  const guard = { key: guardedKey, modRevision };
  if (random.chance(0.3)) return { id, guard, puts: [], deletes: [] };
  const [put, secondKey] = [random.pick(keys), random.pick(keys)];
  if (put === secondKey) return { id, guard, puts: [put], deletes: [] };
  return random.chance(0.5)
    ? { id, guard, puts: [put, secondKey], deletes: [] }
    : { id, guard, puts: [put], deletes: [secondKey] };
}

export function toTxnRequest({ id, guard, puts, deletes }: Transaction): TxnRequest {
  const { from, to } = prefixInterval(toBytes(prefix));
  const rangeOfAllKeys = create(rangeRequest, { key: from, range_end: to ?? toBytes("\0") });
  const readOp = create(requestOp, { request_range: rangeOfAllKeys });
  const writeOps = [
    ...deletes.map((key) => ({
      request_delete_range: create(deleteRangeRequest, { key: toBytes(key) }),
    })),
    ...puts.map((key) => ({
      request_put: create(putRequest, { key: toBytes(key), value: toBytes(encodeValue(id)) }),
    })),
  ].map((op: Partial<RequestOp>) => create(requestOp, op));
  const { key, modRevision: mod_revision } = guard;
  return create(txnRequest, {
    compare: [create(compare, { target: "MOD", key: toBytes(key), mod_revision })],
    success: [...writeOps, readOp],
    failure: [readOp],
  });
}

export function toTransactionResult({
  header,
  succeeded,
  responses,
}: TxnResponse): TransactionResult {
  const held = responses.at(-1)?.response_range?.kvs ?? [];
  return {
    revision: header?.revision ?? 0,
    succeeded,
    held: held.map(({ key, value, mod_revision: modRevision }) => ({
      key,
      value: decodeValue(value),
      modRevision,
    })),
  };
}
