/** Translates between a program's keys and the private keys that they are stored as. */
import { EtcdError } from "../../../stateMachine/etcd/errors.ts";
import { withoutPrefix } from "../../../stateMachine/etcd/keyValues.ts";
import { findAppPrefix } from "../../../stateMachine/etcd/rights.ts";
import type {
  DeleteRangeResponse,
  KeyValue,
  PutResponse,
  RangeResponse,
  RequestOp,
  ResponseOp,
  TxnRequest,
  TxnResponse,
} from "../../../stateMachine/etcd/schema.ts";
import { type Bytes, noBytes, prefixInterval, toBytes } from "../../../store/bytes.ts";
import type { Steps } from "../../../store/steps.ts";
import type { Call } from "../context.ts";

/**
 * The prefix follows from the caller's name alone. Whether the caller may use it is checked like any other permission.
 * @throws EtcdError userEmpty, namespaceWithoutApp
 */
export function getNamespace({ caller }: Pick<Call, "caller">): Bytes {
  if (caller === null) throw new EtcdError("userEmpty");
  const prefix = findAppPrefix(caller);
  if (prefix === null) throw new EtcdError("namespaceWithoutApp");
  return prefix;
}

/** An empty key stays empty, so that the store refuses it. */
export function prefixKey<Request extends { readonly key: Bytes }>(
  prefix: Bytes,
  request: Request,
): Request {
  return request.key === "" ? request : { ...request, key: toBytes(prefix + request.key) };
}

/** An open-ended range ends where the prefix does. */
export function prefixRange<Request extends { readonly key: Bytes; readonly range_end: Bytes }>(
  prefix: Bytes,
  request: Request,
): Request {
  return { ...prefixKey(prefix, request), range_end: prefixRangeEnd(prefix, request.range_end) };
}

function prefixRangeEnd(prefix: Bytes, end: Bytes): Bytes {
  if (end === "") return end;
  return end === "\0" ? (prefixInterval(prefix).to ?? noBytes) : toBytes(prefix + end);
}

export function prefixTxn(prefix: Bytes, { compare, success, failure }: TxnRequest): TxnRequest {
  return {
    compare: compare.map((guard) => prefixRange(prefix, guard)),
    success: success.map((op) => prefixOp(prefix, op)),
    failure: failure.map((op) => prefixOp(prefix, op)),
  };
}

function prefixOp(prefix: Bytes, op: RequestOp): RequestOp {
  const { request_range, request_put, request_delete_range, request_txn } = op;
  return {
    request_range: request_range && prefixRange(prefix, request_range),
    request_put: request_put && prefixKey(prefix, request_put),
    request_delete_range: request_delete_range && prefixRange(prefix, request_delete_range),
    request_txn: request_txn && prefixTxn(prefix, request_txn),
  };
}

export function* stripRange(prefix: Bytes, response: RangeResponse): Steps<RangeResponse> {
  return { ...response, kvs: yield* stripAll(prefix, response.kvs) };
}

export function stripPut(prefix: Bytes, response: PutResponse): PutResponse {
  return { ...response, prev_kv: response.prev_kv && withoutPrefix(response.prev_kv, prefix) };
}

export function* stripDeletion(
  prefix: Bytes,
  response: DeleteRangeResponse,
): Steps<DeleteRangeResponse> {
  return { ...response, prev_kvs: yield* stripAll(prefix, response.prev_kvs) };
}

export function* stripTxn(prefix: Bytes, response: TxnResponse): Steps<TxnResponse> {
  const responses: ResponseOp[] = [];
  for (const op of response.responses) {
    const { response_range, response_put, response_delete_range, response_txn } = op;
    responses.push({
      response_range: response_range && (yield* stripRange(prefix, response_range)),
      response_put: response_put && stripPut(prefix, response_put),
      response_delete_range:
        response_delete_range && (yield* stripDeletion(prefix, response_delete_range)),
      response_txn: response_txn && (yield* stripTxn(prefix, response_txn)),
    });
  }
  return { ...response, responses };
}

/** Keys translated per step, which takes about 0.1 ms. */
const keysPerStep = 1_000;

function* stripAll(prefix: Bytes, kvs: readonly KeyValue[]): Steps<readonly KeyValue[]> {
  const stripped: KeyValue[] = [];
  for (const kv of kvs) if (stripped.push(withoutPrefix(kv, prefix)) % keysPerStep === 0) yield;
  return stripped;
}
