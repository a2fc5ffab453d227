import { once } from "node:events";
import { connect, constants } from "node:http2";
import { connect as connectTo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { httpLimits } from "../../../node/src/http/server.ts";
import { sendRaw } from "../../fuzz/http/client.ts";
import { loneStore } from "../../support/loneStore.ts";
import { host, start } from "./wire.ts";

/** An HTTP/2 frame (RFC 9113 §4.1): length, type, flags, stream, payload. */
function frame(type: number, flags: number, stream: number, payload: Buffer): Buffer {
  const head = Buffer.alloc(9);
  head.writeUIntBE(payload.length, 0, 3);
  head.writeUInt8(type, 3);
  head.writeUInt8(flags, 4);
  head.writeUInt32BE(stream, 5);
  return Buffer.concat([head, payload]);
}

const [data, headers, reset, settings] = [0, 1, 3, 4];
const [endOfStream, endOfHeaders] = [1, 4];
const preface = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  frame(settings, 0, 0, Buffer.alloc(0)),
]);
const literal = (text: string) => Buffer.concat([Buffer.of(text.length), Buffer.from(text)]);
/** From HPACK's static table: POST, http, authority, path and content type. */
const fields = (type: string, path = "/etcdserverpb.KV/Range") =>
  Buffer.concat([
    Buffer.of(0x83, 0x86, 0x01),
    literal("node"),
    Buffer.of(0x04),
    literal(path),
    Buffer.of(0x0f, 0x10),
    literal(type),
  ]);

test.each(["application/grpc", "text/plain"])(
  "a call of %s followed at once by a protocol error does not harm the server",
  async (type) => {
    const { server } = await start();
    const call = frame(headers, endOfHeaders, 1, fields(type));
    const message = frame(data, endOfStream, 1, Buffer.alloc(5));
    // A second preface reads as a frame that is larger than allowed.
    await sendRaw(server.port, [Buffer.concat([preface, call, message, preface])]);
    expect((await fetch(`http://${host}:${server.port}/status`)).status).toBe(200);
  },
);

test.each(["application/grpc", "text/plain"])(
  "a call of %s that its client resets with an error does not harm the server",
  async (type) => {
    const { server } = await start();
    const session = connect(`http://${host}:${server.port}`);
    onTestFinished(() => session.destroy());
    const call = session.request({ ":method": "POST", ":path": "/x", "content-type": type });
    call.on("error", () => undefined);
    call.write("x");
    await new Promise((resolve) => call.once("response", resolve));
    call.close(constants.NGHTTP2_PROTOCOL_ERROR);
    await new Promise((resolve) => call.resume().once("close", resolve));
    expect((await fetch(`http://${host}:${server.port}/status`)).status).toBe(200);
  },
);

test("a call that is sent and cancelled in the same TCP chunk is never executed", async () => {
  const store = loneStore();
  const executedKeys: string[] = [];
  const executeRequest: typeof store.executeRequest = (request, signal) => {
    executedKeys.push(request.command.slice(-1));
    return store.executeRequest(request, signal);
  };
  const { server } = await start({ store: { ...store, executeRequest } });
  /** A put of this key, which has one letter. */
  const put = (stream: number, key: string) => [
    frame(headers, endOfHeaders, stream, fields("application/grpc", "/etcdserverpb.KV/Put")),
    frame(data, endOfStream, stream, Buffer.from(`\0\0\0\0\x03\n\x01${key}`)),
  ];
  const cancelledPuts = Array.from({ length: 20 }, (_, at) => [
    ...put(2 * at + 1, "a"),
    frame(reset, 0, 2 * at + 1, Buffer.of(0, 0, 0, 8)),
  ]);
  const socket = connectTo(server.port, host);
  onTestFinished(() => void socket.destroy());
  socket.write(Buffer.concat([preface, ...cancelledPuts.flat(), ...put(41, "b")]));
  await expect.poll(() => executedKeys).toContain("b");
  expect(executedKeys).toEqual(["b"]);
});

test("the HTTP/2 preface is recognised however it is split", async () => {
  const { server } = await start();
  const socket = connectTo({ port: server.port, host, noDelay: true });
  onTestFinished(() => void socket.destroy());
  const response = once(socket, "data");
  for (const byte of preface) {
    await new Promise((resolve) => socket.write(Buffer.of(byte), resolve));
    // Let the server run, which is in this process.
    await new Promise((resolve) => setImmediate(resolve));
  }
  const [bytes] = await response;
  expect((bytes as Buffer)[3]).toBe(settings);
});

test("an incomplete HTTP/2 preface times out like an incomplete request", async () => {
  const { server } = await start({}, { limits: { ...httpLimits, headersMs: 30 } });
  const received = await sendRaw(server.port, [preface.subarray(0, 10)]);
  expect(received.toString()).toMatch(/^HTTP\/1.1 408/);
});

test("the oldest call is reset when too many are open", async () => {
  const { server } = await start({}, { limits: { ...httpLimits, callsMax: 2 } });
  const session = connect(`http://${host}:${server.port}`);
  onTestFinished(() => session.destroy());
  const watch = () => {
    const headers = { ":method": "POST", ":path": "/etcdserverpb.Watch/Watch" };
    const call = session.request({ ...headers, "content-type": "application/grpc" });
    return call.on("error", () => undefined);
  };
  const calls = [watch(), watch()];
  await Promise.all(calls.map((call) => once(call, "response")));
  const ended = new Promise((resolve) => calls[0]?.once("close", resolve));
  const last = watch();
  await Promise.all([ended, once(last, "response")]);
  expect([...calls, last].map(({ rstCode }) => rstCode)).toEqual([
    constants.NGHTTP2_INTERNAL_ERROR,
    ...[constants.NGHTTP2_NO_ERROR, constants.NGHTTP2_NO_ERROR],
  ]);
});

test("over the rate limit, unary gRPC calls are refused and watches wait", async () => {
  const { server } = await start({}, { rateLimit: 1 });
  const session = connect(`http://${host}:${server.port}`);
  onTestFinished(() => session.destroy());
  const call = async (path: string, message?: Buffer) => {
    const headers = { ":method": "POST", ":path": `/etcdserverpb.${path}` };
    const stream = session.request({ ...headers, "content-type": "application/grpc" });
    stream.on("error", () => undefined);
    if (message !== undefined) stream.end(message);
    const [response] = await once(stream, "response");
    return response as Readonly<Record<string, string>>;
  };
  const empty = Buffer.alloc(5);
  // Two of these may pass, if they fall into different seconds. Three cannot in the time that this takes.
  const responses = await Promise.all([1, 2, 3, 4].map(() => call("KV/Range", empty)));
  const refused = responses.find((response) => response["grpc-status"] === "8");
  expect(decodeURIComponent(refused?.["grpc-message"] ?? "")).toMatch(
    /^etcdserver: too many requests: expected at most 1 .*\(RATE_LIMIT\); retry in \d+ ms$/,
  );
  // The watch has no status yet, because it is still running.
  expect((await call("Watch/Watch"))["grpc-status"]).toBeUndefined();
});
