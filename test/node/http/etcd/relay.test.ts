/** Transactions that are relayed to the leader, and their responses back, without being encoded again. */
import { expect, test } from "vitest";
import type { Call } from "../../../../node/src/http/etcd/context.ts";
import { methods } from "../../../../node/src/http/etcd/methods.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../fixture.ts";

const txn = methods["etcdserverpb.KV/Txn"];
const key = toBytes("key");
const request_put = create(schema.putRequest, { key, value: toBytes("v".repeat(200)) });
const put = create(schema.requestOp, { request_put });
const get = create(schema.requestOp, { request_range: create(schema.rangeRequest, { key }) });
const exists = create(schema.compare, { result: "GREATER", target: "VERSION", key, version: 0 });

function newCall(): Call {
  const { service } = fixture({ store: loneStore() });
  return { service, signal: new AbortController().signal, caller: null, address: "" };
}

function relay(call: Call, request: schema.TxnRequest) {
  return txn?.relayDecoded?.(call, request, encode(schema.txnRequest, request));
}

test.each([
  ["a single put", { success: [put] }],
  ["a put and a read", { success: [put, get] }],
  ["a guard that fails", { compare: [exists], success: [put], failure: [get] }],
])("%s gets the same response whether or not it is forwarded to the leader", async (_, fields) => {
  const request = create(schema.txnRequest, fields);
  const relayed = (await relay(newCall(), request)) ?? new Uint8Array();
  expect(decode(schema.txnResponse, relayed)).toEqual(await txn?.run(newCall(), request));
});

test("a transaction that only reads is not sent to the leader", () => {
  expect(relay(newCall(), create(schema.txnRequest, { success: [get] }))).toBeNull();
});
