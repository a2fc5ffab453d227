/** A client's transaction in etcd's terms, and its result. */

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

/** Uses few keys, so that clients conflict. @param seen the keys that the client read last */
export function drawTransaction(
  random: Random,
  id: string,
  seen: readonly StoredKey[],
): Transaction {
  const guarded = random.pick(keys);
  const modRevision = seen.find(({ key }) => key === guarded)?.modRevision ?? 0;
  const guard = { key: guarded, modRevision };
  if (random.chance(0.3)) return { id, guard, puts: [], deletes: [] };
  const [put, other] = [random.pick(keys), random.pick(keys)];
  if (put === other) return { id, guard, puts: [put], deletes: [] };
  return random.chance(0.5)
    ? { id, guard, puts: [put, other], deletes: [] }
    : { id, guard, puts: [put], deletes: [other] };
}

export function toTxnRequest({ id, guard, puts, deletes }: Transaction): TxnRequest {
  const { from, to } = prefixInterval(toBytes(prefix));
  const all = create(rangeRequest, { key: from, range_end: to ?? toBytes("\0") });
  const reading = create(requestOp, { request_range: all });
  const writing = [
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
    success: [...writing, reading],
    failure: [reading],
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
