import * as fc from "fast-check";
import { expect, test } from "vitest";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import {
  header,
  keyValue,
  putRequest,
  rangeResponse,
  requestOp,
  responseOp,
  txnRequest,
  txnResponse,
} from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode, encodeSteps } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";

const makePut = (length: number) =>
  create(requestOp, {
    request_put: create(putRequest, { key: toBytes("k"), value: toBytes("v".repeat(length)) }),
  });

test("a nested message is prefixed by its length", () => {
  const bytes = encode(requestOp, makePut(2));
  expect([...bytes]).toEqual([0x12, 7, 0x0a, 1, 0x6b, 0x12, 2, 0x76, 0x76]);
});

test("nested messages survive a round trip, for any size of the length prefix", () => {
  for (const length of [0, 100, 118, 119, 120, 121, 122, 123, 16_370, 16_376, 16_380, 2_097_150]) {
    const txn = create(txnRequest, { success: [makePut(length), makePut(1)] });
    expect(decode(txnRequest, encode(txnRequest, txn))).toEqual(txn);
  }
});

test("encoding in steps gives the same bytes", () => {
  const kvs = Array.from({ length: 2_000 }, (_, at) =>
    create(keyValue, { key: toBytes(`k${at}`), value: toBytes("v".repeat(at % 200)) }),
  );
  const range = create(rangeResponse, { header: create(header, { revision: 7 }), kvs, count: 9 });
  const responses = [range, create(rangeResponse, {})].map((response_range) =>
    create(responseOp, { response_range }),
  );
  for (const [of, value] of [
    [rangeResponse, range],
    [rangeResponse, create(rangeResponse, {})],
    [txnResponse, create(txnResponse, { succeeded: true, responses })],
  ] as const) {
    const steps = encodeSteps<unknown>(of, value);
    let count = 0;
    let step = steps.next();
    for (; step.done !== true; step = steps.next()) count += 1;
    expect(Buffer.from(step.value).equals(encode<unknown>(of, value))).toBe(true);
    expect(count).toBeGreaterThanOrEqual(Math.floor(step.value.length / 20_000));
  }
});

test("64-bit integers survive a round trip, signed and unsigned", async () => {
  await fc.assert(
    fc.property(fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }), (bits) => {
      const signed = create(keyValue, { lease: BigInt.asIntN(64, bits) });
      expect(decode(keyValue, encode(keyValue, signed))).toEqual(signed);
      const unsigned = create(header, { cluster_id: bits });
      expect(decode(header, encode(header, unsigned))).toEqual(unsigned);
    }),
    { examples: [[0n], [127n], [128n], [2n ** 32n - 1n], [2n ** 32n], [2n ** 64n - 1n]] },
  );
});

test("protobuf messages do not share a mutable list", () => {
  const [first, second] = [create(txnRequest, {}), create(txnRequest, {})];
  const read = decode(
    txnRequest,
    encode(txnRequest, create(txnRequest, { success: [makePut(1)] })),
  );
  expect(read.success).toHaveLength(1);
  expect([first.success, second.success]).toEqual([[], []]);
  expect(() => (first.success as unknown[]).push(1)).toThrow(TypeError);
});
