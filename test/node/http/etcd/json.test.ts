import { expect, test } from "vitest";
import { fromJson, jsonPieces, toJson } from "../../../../node/src/http/etcd/json.ts";
import { create, type Message } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";

const header = create(schema.header, { revision: 7 });
const kvs = Array.from({ length: 9 }, (_, at) =>
  create(schema.keyValue, { key: toBytes(`k${at}`), value: toBytes("\xff"), version: at }),
);
const range = create(schema.rangeResponse, { header, kvs, count: 9 });
const responses = [
  create(schema.responseOp, { response_range: range }),
  create(schema.responseOp, { response_range: create(schema.rangeResponse, {}) }),
];

const messages: readonly [string, Message<unknown>, unknown][] = [
  ["nothing", schema.rangeResponse, create(schema.rangeResponse, {})],
  ["keys", schema.rangeResponse, range],
  ["a transaction", schema.txnResponse, create(schema.txnResponse, { header, responses })],
];

test.each(messages)(
  "the JSON of %s is the same when it is encoded in pieces",
  (_name, of, value) => {
    expect([...jsonPieces(of, value)].join("")).toBe(JSON.stringify(toJson(of, value)));
  },
);

test("no chunk of a JSON response contains more than one key", () => {
  const pieces = [...jsonPieces(schema.rangeResponse, range)];
  expect(pieces.filter((piece) => piece.includes('"key"'))).toHaveLength(kvs.length);
});

test.each(["YQ==", "YQ", "YQ==\n", "Y\r\nQ=="])("the base64 %j is accepted", (key) => {
  expect(fromJson(schema.putRequest, { key }).key).toBe("a");
});

test.each(["Y", "YQ=", "YQ== ", "YQ==YQ=="])("the base64 %j is refused", (key) => {
  expect(() => fromJson(schema.putRequest, { key })).toThrow("key: expected base64");
});
