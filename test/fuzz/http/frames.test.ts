/** Valid HTTP/2 frames of any kind, in any order, and damaged ones. */
import { connect } from "node:net";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { encodeFrameHead, flags, types } from "../../../node/src/http/http2/frames.ts";
import { literal } from "../../../node/src/http/http2/hpack.ts";
import { loneStore } from "../../support/loneStore.ts";
import { byteMutations, mutateBytes } from "../support/mutations.ts";
import { runs } from "../support/runs.ts";
import { retryOnTimeout, startTarget } from "./target.ts";

let target: Awaited<ReturnType<typeof startTarget>>;

beforeAll(async () => {
  target = await startTarget(null, { store: loneStore() });
});
afterAll(() => target.close());

const preface = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  encodeFrameHead(types.settings, 0, 0, 0),
]);
const put = Buffer.concat([
  literal("content-type", "application/grpc"),
  literal(":path", "/etcdserverpb.KV/Put"),
]);
const watch = Buffer.concat([
  literal("content-type", "application/grpc"),
  literal(":path", "/etcdserverpb.Watch/Watch"),
]);
const json = Buffer.concat([
  literal(":method", "POST"),
  literal(":scheme", "http"),
  literal(":path", "/v3/kv/range"),
]);
const payloads = fc.oneof(
  fc.constantFrom(json, Buffer.concat([json, literal("content-length", "4")])),
  fc.constantFrom(put, watch, Buffer.from([0, 0, 0, 0, 3, 10, 1, 97]), Buffer.from([0, 0, 0, 1])),
  fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes)),
);
const frames = fc
  .record({
    type: fc.oneof(fc.constantFrom(types.data, types.headers), fc.integer({ min: 0, max: 10 })),
    bits: fc.constantFrom(0, 1, flags.endHeaders, flags.endHeaders + 1, flags.padded, 255),
    stream: fc.constantFrom(0, 1, 1, 3, 3, 5, 7, 2 ** 31 - 1),
    payload: payloads,
  })
  .map(({ type, bits, stream, payload }) =>
    Buffer.concat([encodeFrameHead(type, bits, stream, payload.length), payload]),
  );
const inputs = fc
  .tuple(fc.array(frames, { maxLength: 30 }), fc.array(byteMutations, { maxLength: 2 }))
  .map(([all, each]) => Buffer.concat([preface, each.reduce(mutateBytes, Buffer.concat(all))]));

const closeAfterMs = 20;

/** Sends the bytes, and waits briefly, or until the node closes the connection. */
function send(bytes: Uint8Array): Promise<void> {
  return new Promise((resolve) => {
    const socket = connect({ port: target.port, host: "127.0.0.1" });
    socket.on("error", () => undefined);
    socket.on("close", () => resolve());
    socket.resume();
    socket.write(bytes);
    setTimeout(() => socket.destroy(), closeAfterMs);
  });
}

test("arbitrary frames neither stop the node nor appear in its log", async () => {
  await fc.assert(
    fc.property(fc.array(inputs, { minLength: 1, maxLength: 20 }), async (all) => {
      await Promise.all(all.map(send));
      expect(target.logged()).toEqual([]);
      const response = await retryOnTimeout(() =>
        fetch(`http://127.0.0.1:${target.port}/v3/kv/range`, {
          method: "POST",
          body: JSON.stringify({ key: "YQ==" }),
        }),
      );
      expect(response.status).toBe(200);
    }),
    runs(200),
  );
});
