/** Passes the plain requests of the clients to the node's handlers of etcd's API, in place of gRPC. */

import { calls } from "../../../../node/src/http/etcd/api.ts";
import { type Call, toFailure } from "../../../../node/src/http/etcd/context.ts";
import { openStreamHandler, streams } from "../../../../node/src/http/etcd/streams.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import {
  type Compare,
  type Found,
  type Keys,
  type KeyValue,
  type Operation,
  type Outcome,
  type Request,
  refusals,
} from "../model/api.ts";
import type { WatchResponse } from "../oracle/watchCheck.ts";

type Headed = { readonly header: schema.Header | null };

const unavailable = 14;
const resourceExhausted = 8;
const deadlineExceeded = 4;

export async function handle(call: Call, request: Request): Promise<Outcome> {
  try {
    return await dispatch(call, request);
  } catch (error) {
    return describeError(error);
  }
}

/** @throws the error itself if no client should ever get it */
export function describeError(error: unknown): Outcome {
  const { code, message } = toFailure(error);
  if (Object.values<string>(refusals).includes(message)) return { refused: message };
  if (message.endsWith("timed out") || code === deadlineExceeded) return { unknown: message };
  if (code === unavailable || code === resourceExhausted) return { declined: message };
  throw error;
}

export async function runMethod<Response>(
  call: Call,
  name: string,
  fields: object,
): Promise<Response> {
  const method = calls[`etcdserverpb.${name}`];
  if (method === undefined) throw new Error(`etcd's API has no ${name}`);
  return (await method.run(call, create(method.request, fields))) as Response;
}

async function dispatch(call: Call, request: Request): Promise<Outcome> {
  async function run<Response extends Headed>(name: string, fields: object) {
    const response = await runMethod<Response>(call, name, fields);
    return { response, revision: response.header?.revision ?? 0 };
  }

  if (request.kind === "compact") {
    return { revision: (await run("KV/Compact", request)).revision };
  }
  if (request.kind === "txn") {
    const { response, revision } = await run<schema.TxnResponse>("KV/Txn", {
      compare: request.compare.map(encodeCompare),
      success: request.success.map(encodeOperation),
      failure: request.failure.map(encodeOperation),
    });
    const found = response.responses.map((each) =>
      decodeFound(each.response_range ?? each.response_put ?? each.response_delete_range),
    );
    return { revision, succeeded: response.succeeded, found };
  }
  if ("key" in request) {
    const name = { range: "KV/Range", put: "KV/Put", delete: "KV/DeleteRange" }[request.kind];
    const { request_range, request_put, request_delete_range } = encodeOperation(request);
    const fields = request_range ?? request_put ?? request_delete_range ?? {};
    const { response, revision } = await run<schema.PutResponse>(name, fields);
    return { revision, found: [decodeFound(response)] };
  }
  const ID = BigInt(request.lease);
  if (request.kind === "keep-alive") return keepAlive(call, ID);
  if (request.kind === "revoke")
    return { revision: (await run("Lease/LeaseRevoke", { ID })).revision };
  if (request.kind === "grant") {
    const fields = { ID, TTL: request.ttl };
    const { response, revision } = await run<Headed & { TTL: number }>("Lease/LeaseGrant", fields);
    return { revision, ttl: response.TTL };
  }
  type TimeToLive = Headed & { TTL: number; grantedTTL: number; keys: readonly string[] };
  const { response, revision } = await run<TimeToLive>("Lease/LeaseTimeToLive", { ID, keys: true });
  const { TTL, grantedTTL, keys } = response;
  return { revision, ttl: grantedTTL, leasedKeys: [...keys], remainingSeconds: TTL };
}

export function openStream<Response>(
  name: string,
  call: Call,
  responses: { send(response: Response): boolean; end(error?: unknown): void },
) {
  const streaming = streams[`etcdserverpb.${name}`];
  if (streaming === undefined) throw new Error(`etcd's API has no ${name}`);
  const conversation = openStreamHandler(streaming, call, responses);
  return {
    send: (request: object) => conversation?.receive(create(streaming.request, request)),
    drained: () => conversation?.drained(),
  };
}

function keepAlive(call: Call, ID: bigint): Promise<Outcome> {
  return new Promise((resolve, reject) => {
    function send({ header, TTL }: Headed & { readonly TTL: number }): boolean {
      resolve({ revision: header?.revision ?? 0, ttl: TTL });
      return true;
    }
    openStream("Lease/LeaseKeepAlive", call, { send, end: reject }).send({ ID });
  });
}

export type OpenWatch = { requestProgress(): void; drained(): void };

export function openWatch(
  call: Call,
  { keys, startRevision }: { readonly keys: Keys; readonly startRevision: number },
  client: { send(response: WatchResponse): boolean; end(error?: unknown): void },
): OpenWatch {
  const stream = openStream<schema.WatchResponse>("Watch/Watch", call, {
    send: (response) => client.send(decodeWatchResponse(response)),
    end: client.end,
  });
  const create_request = create(schema.watchCreateRequest, {
    ...encodeKeys(keys),
    start_revision: startRevision,
    prev_kv: true,
    progress_notify: true,
  });
  stream.send({ create_request });
  return { requestProgress: () => stream.send({ progress_request: {} }), drained: stream.drained };
}

function decodeWatchResponse(response: schema.WatchResponse): WatchResponse {
  const revision = response.header?.revision ?? 0;
  if (response.canceled) return { kind: "compacted", revision: response.compact_revision };
  if (response.created) return { kind: "created", revision };
  if (response.events.length === 0) return { kind: "progress", revision };
  const events = response.events.map(({ type, kv, prev_kv }) => ({
    type,
    kv: decodeKeyValue(kv ?? create(schema.keyValue, {})),
    prev_kv: prev_kv && decodeKeyValue(prev_kv),
  }));
  return { kind: "events", revision, events };
}

function encodeKeys({ key, range_end = "" }: Keys) {
  return { key: toBytes(key), range_end: toBytes(range_end) };
}

function encodeCompare(compare: Compare): schema.Compare {
  const key = toBytes(compare.key);
  return "value" in compare
    ? create(schema.compare, { key, target: "VALUE", value: toBytes(compare.value) })
    : create(schema.compare, { key, target: "MOD", mod_revision: compare.mod_revision });
}

function encodeOperation(operation: Operation): schema.RequestOp {
  const keys = encodeKeys(operation);
  if (operation.kind === "range") {
    const { sort_target = "KEY" } = operation;
    const request_range = create(schema.rangeRequest, { ...operation, ...keys, sort_target });
    return create(schema.requestOp, { request_range });
  }
  const prev_kv = operation.isBlind !== true;
  if (operation.kind === "delete") {
    const request_delete_range = create(schema.deleteRangeRequest, { ...keys, prev_kv });
    return create(schema.requestOp, { request_delete_range });
  }
  const request_put = create(schema.putRequest, {
    key: keys.key,
    value: toBytes(operation.value),
    lease: BigInt(operation.lease ?? 0),
    ignore_value: operation.ignore_value === true,
    prev_kv,
  });
  return create(schema.requestOp, { request_put });
}

function decodeFound(
  response: schema.RangeResponse | schema.PutResponse | schema.DeleteRangeResponse | null,
): Found {
  if (response === null) throw new Error("a transaction's response lacks an operation");
  if ("kvs" in response) return { kvs: response.kvs.map(decodeKeyValue), count: response.count };
  if ("deleted" in response) {
    return { kvs: response.prev_kvs.map(decodeKeyValue), count: response.deleted };
  }
  const kvs = response.prev_kv === null ? [] : [decodeKeyValue(response.prev_kv)];
  return { kvs, count: kvs.length };
}

function decodeKeyValue(kv: schema.KeyValue): KeyValue {
  const { key, value, create_revision, mod_revision, version } = kv;
  return { key, value, create_revision, mod_revision, version, lease: Number(kv.lease) };
}
