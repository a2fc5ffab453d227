/** The benchmark's requests, built before it begins: keys of 32 bytes, values of 100. */
import { randomBytes } from "node:crypto";
import { create } from "../../../../../node/src/stateMachine/etcd/message.ts";
import {
  compare,
  leaseGrantRequest,
  putRequest,
  rangeRequest,
  requestOp,
  txnRequest,
  watchCreateRequest,
  watchRequest,
} from "../../../../../node/src/stateMachine/etcd/schema.ts";
import { encode } from "../../../../../node/src/stateMachine/etcd/wire.ts";
import { noBytes, prefixInterval, toBytes } from "../../../../../node/src/store/bytes.ts";
import { withPrefix } from "./frames.ts";
import { largeValueBytes } from "./workloads.ts";

export type Operation = "put" | "txn" | "range";
export const paths = {
  put: "/etcdserverpb.KV/Put",
  txn: "/etcdserverpb.KV/Txn",
  range: "/etcdserverpb.KV/Range",
  watch: "/etcdserverpb.Watch/Watch",
  grant: "/etcdserverpb.Lease/LeaseGrant",
} as const;

const keyCount = 1_000;
const value = toBytes("v".repeat(100));
export const benchPrefix = "bench/";
export const leasePrefix = "leased/";
const makeKey = (prefix: string, number: number) => toBytes(`${prefix}${number}`.padEnd(32, "."));

/** One message for each key, to be sent in turn. */
export function encodeMessages(operation: Operation): readonly Uint8Array[] {
  return Array.from({ length: keyCount }, (_, number) => encodeMessage(operation, number));
}

/** The value is random, so that no system can compress it. */
export function encodeLargePut(number: number): Uint8Array {
  const largeValue = toBytes(randomBytes(largeValueBytes).toString("latin1"));
  const put = { key: makeKey("large/", number), value: largeValue };
  return encode(putRequest, create(putRequest, put));
}

function encodeMessage(operation: Operation, number: number): Uint8Array {
  const key = makeKey(benchPrefix, number);
  const put = create(putRequest, { key, value });
  switch (operation) {
    case "put":
      return encode(putRequest, put);
    case "range":
      return encode(rangeRequest, create(rangeRequest, { key }));
    case "txn": {
      // This comparison is true for every key, whether it exists or not, so each transaction writes.
      const guard = { result: "GREATER", target: "VERSION", key, version: -1 } as const;
      return encode(txnRequest, {
        compare: [create(compare, guard)],
        success: [create(requestOp, { request_put: put })],
        failure: [],
      });
    }
    default:
      return operation satisfies never;
  }
}

export function watchBody(prefix: string): Buffer {
  const { from: key, to: range_end } = prefixInterval(toBytes(prefix));
  const create_request = create(watchCreateRequest, { key, range_end: range_end ?? noBytes });
  return withPrefix(encode(watchRequest, create(watchRequest, { create_request })));
}

/** Encodes the requests that grant a lease and attach a key to it. */
export function leaseMessages(number: number, ttlSeconds: number) {
  const lease = { ID: BigInt(number), TTL: ttlSeconds };
  const key = makeKey(leasePrefix, number);
  return {
    key,
    grant: encode(leaseGrantRequest, lease),
    put: encode(putRequest, create(putRequest, { key, value, lease: lease.ID })),
  };
}
