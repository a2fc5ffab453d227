/** Between members, a put has the same bytes as etcd's transaction with one operation, so any release can read it. */
import { expect, test } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { create, type ValueOf } from "../../../../node/src/stateMachine/etcd/message.ts";
import {
  deleteRangeRequest,
  header,
  keyValue,
  putRequest,
  putResponse,
  requestOp,
  responseOp,
  txnRequest,
  txnResponse,
} from "../../../../node/src/stateMachine/etcd/schema.ts";
import {
  unwrapPut,
  unwrapPutResponse,
  wrapPut,
  wrapPutResponse,
} from "../../../../node/src/stateMachine/etcd/singlePut.ts";
import { encodeText } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { encodeRequest } from "../../../../node/src/stateMachine/request.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { createCurrentMachine, storeOptions } from "../../../support/storeCommands.ts";

const key = toBytes("key");
/** On both sides of each point where a length takes one more byte. */
const lengths = [0, 100, 115, 120, 125, 130, 16_360, 16_380, 16_390, 100_000];

function transactionWith(...success: readonly Partial<ValueOf<typeof requestOp>>[]) {
  const operations = success.map((each) => create(requestOp, each));
  return encodeText(txnRequest, create(txnRequest, { success: operations }));
}

test.each(lengths)(
  "a put of %d bytes is encoded like a transaction, and survives a round trip",
  (length) => {
    const request = create(putRequest, { key, value: toBytes("\xff".repeat(length)) });
    const put = encodeText(putRequest, request);
    const transaction = transactionWith({ request_put: request });
    expect(wrapPut(Buffer.from(put, "latin1"))).toBe(transaction);
    expect(unwrapPut(transaction)).toBe(put);

    const own = create(header, { revision: 300 + length });
    const prev_kv = create(keyValue, { key, value: request.value });
    const response_put = create(putResponse, { header: own, prev_kv });
    const responses = [create(responseOp, { response_put })];
    const whole = create(txnResponse, { header: own, succeeded: true, responses });
    const response = encodeText(putResponse, response_put);
    expect(wrapPutResponse(response)).toBe(encodeText(txnResponse, whole));
    expect(unwrapPutResponse(wrapPutResponse(response))).toBe(response);
  },
);

test("any other transaction is not mistaken for a single put", () => {
  const request_put = create(putRequest, { key });
  const request_delete_range = create(deleteRangeRequest, { key });
  expect(unwrapPut("")).toBeNull();
  expect(unwrapPut(transactionWith({ request_put }, { request_put }))).toBeNull();
  expect(unwrapPut(transactionWith({ request_delete_range }))).toBeNull();
  expect(unwrapPut(transactionWith({ request_put }).slice(0, -1))).toBeNull();
  expect(() => unwrapPutResponse(encodeText(txnResponse, create(txnResponse, {})))).toThrow(
    "one put",
  );
});

test("a single put has the same effect as a put in a transaction with another operation", () => {
  const options = { ...storeOptions, makeSalt: () => toBytes("salt".repeat(4)) };
  const machines = [createCurrentMachine(options), createCurrentMachine(options)];
  const request_put = create(putRequest, { key, value: toBytes("value"), prev_kv: true });
  const request_txn = create(txnRequest, { success: [create(requestOp, { request_put })] });
  const commands = [transactionWith({ request_put }), transactionWith({ request_txn })];
  const written = machines.map((machine, at) => {
    const command = commands[at] ?? "";
    const request = { caller: null, service: "etcd/txn", idempotencyKey: null, command };
    const position = { index: 1, term: term(1), timeMs: 0 };
    return machine.propose(encodeRequest(request), position);
  });
  expect(written[0]).toEqual(written[1]);
});
