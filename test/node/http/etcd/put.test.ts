/** Puts as they arrive over gRPC. Only the leader reads them. */
import { expect, test } from "vitest";
import {
  type Call,
  createResponseHeader,
  toFailure,
} from "../../../../node/src/http/etcd/context.ts";
import { put } from "../../../../node/src/http/etcd/put.ts";
import { codes } from "../../../../node/src/stateMachine/etcd/errors.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import { putRequest, putResponse } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { fixture } from "../fixture.ts";

const key = toBytes("key");

function createRelay() {
  const { service } = fixture({ store: loneStore() });
  const { signal } = new AbortController();
  const call: Call = { service, signal, caller: null, address: "" };
  return { call, relay: async (request: Uint8Array) => await put.relay?.(call, request) };
}

test("a forwarded put's response has the leader's revision, and the other header fields of the member that was called", async () => {
  const { call, relay } = createRelay();
  await relay(encode(putRequest, create(putRequest, { key, value: toBytes("first") })));
  const again = create(putRequest, { key, value: toBytes("second"), prev_kv: true });
  const response = decode(
    putResponse,
    (await relay(encode(putRequest, again))) ?? new Uint8Array(),
  );
  expect(response.header).toEqual(createResponseHeader(call, 3));
  expect(response.prev_kv).toMatchObject({ key, value: "first", mod_revision: 2 });
});

test("a put that the leader refuses or cannot decode fails with etcd's code", async () => {
  const { relay } = createRelay();
  const refused = (request: Uint8Array) => relay(request).catch(toFailure);
  const unreadable = Uint8Array.of(10, 100, 1);
  expect(await refused(unreadable)).toMatchObject({ code: codes.invalidArgument });
  expect(await refused(new Uint8Array())).toEqual({
    code: codes.invalidArgument,
    message: "etcdserver: key is not provided",
  });
  const large = create(putRequest, { key, value: toBytes("x".repeat(2 ** 21)) });
  expect(await refused(encode(putRequest, large))).toMatchObject({
    message: "etcdserver: request is too large",
  });
});
