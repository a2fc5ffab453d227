/** etcd's API over real sockets, as a gRPC client and a load balancer use it. */
import { once } from "node:events";
import { type ClientHttp2Session, connect } from "node:http2";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { encodeWatchResponse } from "../../../../node/src/http/etcd/encodeWatchResponse.ts";
import { healthRequest, healthResponse } from "../../../../node/src/http/etcd/health.ts";
import { frameMessage, openRequests } from "../../../../node/src/http/etcd/messages.ts";
import { periodMs } from "../../../../node/src/http/http2/output.ts";
import { httpLimits } from "../../../../node/src/http/server.ts";
import type { NodeApi } from "../../../../node/src/runtime/nodeApi.ts";
import { lockRequest } from "../../../../node/src/stateMachine/etcd/concurrencySchema.ts";
import { create, type Message } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { sendRaw } from "../../../fuzz/http/client.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { holdTimeouts } from "../../../support/timeouts.ts";
import { host, start } from "../wire.ts";
import { patience } from "./client.ts";

async function open(overrides: Partial<NodeApi> = {}) {
  const { server } = await start({ store: loneStore(), ...overrides });
  const url = `http://${host}:${server.port}`;
  const session = connect(url, { maxSessionMemory: 1_000 });
  onTestFinished(() => session.destroy());
  return { session, url, port: server.port };
}

function openStream(session: ClientHttp2Session, path: string) {
  const headers = { ":method": "POST", ":path": `/${path}`, "content-type": "application/grpc" };
  return session.request(headers).on("error", () => undefined);
}

const encodeFramed = <Value>(of: Message<Value>, value: Partial<Value>) =>
  frameMessage(encode(of, create(of, value)));

/** @returns the response's message and status */
async function call(session: ClientHttp2Session, path: string, message: Buffer) {
  const stream = openStream(session, path).end(message);
  let status: unknown;
  for (const event of ["response", "trailers"]) {
    stream.on(event, (headers: Record<string, unknown>) => {
      status ??= headers["grpc-status"];
    });
  }
  const bytes = Buffer.concat(await stream.toArray());
  if (bytes.length > 0) expect(bytes.readUInt32BE(1)).toBe(bytes.length - 5);
  return { status, message: bytes.subarray(5) };
}

const put = (key: string, value: string) =>
  encodeFramed(schema.putRequest, { key: toBytes(key), value: toBytes(value) });

test("a response of more than 20 MiB arrives whole, by gRPC and as JSON", async () => {
  const { session, url } = await open();
  const keys = Array.from({ length: 22 }, (_, at) => `k${String(at).padStart(2, "0")}`);
  const valueFor = (key: string) => key.padEnd(1_048_576, key);
  for (const key of keys) await call(session, "etcdserverpb.KV/Put", put(key, valueFor(key)));
  const expectedKeys = keys.slice(0, -1);

  const all = encodeFramed(schema.rangeRequest, {
    key: toBytes("k"),
    range_end: toBytes("l"),
    limit: 21,
  });
  const { status, message } = await call(session, "etcdserverpb.KV/Range", all);
  const decoded = decode(schema.rangeResponse, message);
  expect({ ...decoded, status }).toMatchObject({
    status: "0",
    more: true,
    count: 22,
    header: { revision: 23 },
  });
  expect(decoded.kvs.map(({ key, value }) => value === valueFor(key) && key)).toEqual(expectedKeys);

  const body = JSON.stringify({ key: btoa("k"), range_end: btoa("l"), limit: 21 });
  const response = await fetch(`${url}/v3/kv/range`, { method: "POST", body });
  const { kvs, count } = (await response.json()) as {
    count: string;
    kvs: { key: string; value: string }[];
  };
  expect(count).toBe("22");
  expect(kvs.map(({ key, value }) => atob(value) === valueFor(atob(key)) && atob(key))).toEqual(
    expectedKeys,
  );
});

test("RangeStream sends more than a client's window, in messages of less than 4 MiB", async () => {
  const { session } = await open();
  const keys = ["k1", "k2", "k3", "k4", "k5"];
  for (const key of keys) await call(session, "etcdserverpb.KV/Put", put(key, key.repeat(500_000)));
  const all = encodeFramed(schema.rangeRequest, { key: toBytes("k"), range_end: toBytes("l") });
  const stream = openStream(session, "etcdserverpb.KV/RangeStream").end(all);
  const trailers = once(stream, "trailers");
  const received: string[] = [];
  for (let rest = Buffer.concat(await stream.toArray()); rest.length > 0;) {
    const end = 5 + rest.readUInt32BE(1);
    expect(end).toBeLessThan(4 * 1_048_576);
    const { range_response } = decode(schema.rangeStreamResponse, rest.subarray(5, end));
    for (const { key, value } of range_response?.kvs ?? [])
      if (value === key.repeat(500_000)) received.push(key);
    rest = rest.subarray(end);
  }
  expect(received).toEqual(keys);
  expect((await trailers)[0]).toMatchObject({ "grpc-status": "0" });
});

test("a large revision reaches a watch whole, before what follows it, by gRPC and as JSON", async () => {
  const { session, url } = await open();
  const value = "v".repeat(1_000_000);
  const range = { key: toBytes("k"), range_end: toBytes("l") };
  for (const key of ["k1", "k2", "k3", "k4"])
    await call(session, "etcdserverpb.KV/Put", put(key, value));
  await call(
    session,
    "etcdserverpb.KV/DeleteRange",
    encodeFramed(schema.deleteRangeRequest, range),
  );
  await call(session, "etcdserverpb.KV/Put", put("k5", ""));
  const options = { start_revision: 6, prev_kv: true };
  const expected = [[], [true, true, true, true], [false]];

  const create_request = create(schema.watchCreateRequest, { ...range, ...options });
  const stream = openStream(session, "etcdserverpb.Watch/Watch");
  stream.write(encodeFramed(schema.watchRequest, { create_request }));
  const received: boolean[][] = [];
  let bytes = Buffer.alloc(0);
  stream.on("data", (piece: Buffer) => {
    bytes = Buffer.concat([bytes, piece]);
    while (bytes.length >= 5 && bytes.length >= 5 + bytes.readUInt32BE(1)) {
      const end = 5 + bytes.readUInt32BE(1);
      const { events } = decode(schema.watchResponse, bytes.subarray(5, end));
      received.push(events.map(({ prev_kv }) => prev_kv?.value === value));
      bytes = bytes.subarray(end);
    }
  });
  await expect.poll(() => received).toEqual(expected);

  const body = JSON.stringify({
    create_request: { key: btoa("k"), range_end: btoa("l"), ...options },
  });
  const response = await fetch(`${url}/v3/watch`, { method: "POST", body });
  expect(response.headers.get("x-accel-buffering")).toBe("no");
  let text = "";
  for await (const piece of response.body ?? []) {
    text += Buffer.from(piece).toString();
    if (text.split("\n").length > expected.length) break;
  }
  type Line = { result: { events?: { prev_kv?: { value: string } }[] } };
  const lines = text
    .trim()
    .split("\n")
    .map((line) => (JSON.parse(line) as Line).result.events ?? []);
  expect(
    lines.map((events) => events.map(({ prev_kv }) => prev_kv?.value === btoa(value))),
  ).toEqual(expected);
});

test("a watch's responses go through the encoder that all watchers share", async () => {
  const { session } = await open();
  // The encoder returns a view of its own buffer, so this view shows whatever it has encoded last.
  const filler = create(schema.watchResponse, { cancel_reason: "x".repeat(200) });
  const lastEncoded = encodeWatchResponse(filler);
  const create_request = create(schema.watchCreateRequest, { key: toBytes("k") });
  const stream = openStream(session, "etcdserverpb.Watch/Watch");
  stream.write(encodeFramed(schema.watchRequest, { create_request }));
  const [framed] = await once(stream, "data");
  const message: Buffer = framed.subarray(5);
  expect(decode(schema.watchResponse, message).created).toBe(true);
  expect(Buffer.from(lastEncoded.subarray(0, message.length))).toEqual(message);
});

test.each([1, 2])(
  "a watch's response may share a write only if it has several revisions: %i",
  async (revisionCount) => {
    const { session } = await open();
    for (let count = 0; count < revisionCount; count += 1)
      await call(session, "etcdserverpb.KV/Put", put("k", "the value"));
    // A period that an earlier test began ends before this timer.
    await delay(periodMs);
    using startTimer = vi.spyOn(globalThis, "setTimeout");
    const options = { key: toBytes("k"), start_revision: 1 };
    const create_request = create(schema.watchCreateRequest, options);
    const stream = openStream(session, "etcdserverpb.Watch/Watch");
    stream.write(encodeFramed(schema.watchRequest, { create_request }));
    for await (const bytes of stream) if (bytes.includes("the value")) break;
    expect(startTimer.mock.calls.some(([, ms]) => ms === periodMs)).toBe(revisionCount > 1);
  },
);

test("a client gets a flow-control window for a whole long message once the message's length is known", async () => {
  const { session } = await open();
  const message = put("large", "x".repeat(1_048_576));
  const stream = openStream(session, "etcdserverpb.KV/Put");
  stream.write(message.subarray(0, 100));
  await expect.poll(() => session.state.remoteWindowSize).toBeGreaterThan(message.length);
  const trailers = once(stream.resume().end(message.subarray(100)), "trailers");
  expect(await trailers).toMatchObject([{ "grpc-status": "0" }, 5, expect.anything()]);
});

test("a connection with 1,100 watches serves a read, and stays open when the watches are cancelled", async () => {
  const { session } = await open();
  const create_request = create(schema.watchCreateRequest, { key: toBytes("k") });
  const watches = Array.from({ length: 1_100 }, () =>
    openStream(session, "etcdserverpb.Watch/Watch"),
  );
  for (const watch of watches) watch.write(encodeFramed(schema.watchRequest, { create_request }));
  await Promise.all(watches.map((watch) => once(watch, "data")));
  const read = () =>
    call(
      session,
      "etcdserverpb.KV/Range",
      encodeFramed(schema.rangeRequest, { key: toBytes("k") }),
    );
  expect((await read()).status).toBe("0");
  for (const watch of watches) watch.close(8);
  await Promise.all(watches.map((watch) => once(watch.resume(), "close")));
  expect((await read()).status).toBe("0");
});

test("a lease's revocation does not overtake an earlier keep-alive", async () => {
  const { session } = await open();
  const grant = encodeFramed(schema.leaseGrantRequest, { ID: 7n, TTL: 60 });
  await call(session, "etcdserverpb.Lease/LeaseGrant", grant);
  const keepAlive = openStream(session, "etcdserverpb.Lease/LeaseKeepAlive");
  const responses = keepAlive.end(encodeFramed(schema.leaseKeepAliveRequest, { ID: 7n })).toArray();
  const revoke = encodeFramed(schema.leaseRevokeRequest, { ID: 7n });
  expect((await call(session, "etcdserverpb.Lease/LeaseRevoke", revoke)).status).toBe("0");
  const renewed = Buffer.concat(await responses).subarray(5);
  expect(decode(schema.leaseKeepAliveResponse, renewed)).toMatchObject({ ID: 7n, TTL: 60 });
});

test("keep-alives that are sent together get their responses in order", async () => {
  const { session } = await open();
  const grant = encodeFramed(schema.leaseGrantRequest, { ID: 7n, TTL: 60 });
  await call(session, "etcdserverpb.Lease/LeaseGrant", grant);
  const ids = Array.from({ length: 300 }, (_, at) => (at % 3 === 0 ? 7n : BigInt(100 + at)));
  const requests = ids.map((ID) => encodeFramed(schema.leaseKeepAliveRequest, { ID }));
  const keepAlive = openStream(session, "etcdserverpb.Lease/LeaseKeepAlive");
  const bytes = Buffer.concat(await keepAlive.end(Buffer.concat(requests)).toArray());
  const responses: unknown[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + 5 + bytes.readUInt32BE(at + 1);
    responses.push(decode(schema.leaseKeepAliveResponse, bytes.subarray(at + 5, end)));
    at = end;
  }
  expect(responses).toMatchObject(ids.map((ID) => ({ ID, TTL: ID === 7n ? 60 : 0 })));
});

test("a failing daemon fails /health, but not the probes of load balancers", async () => {
  const health = { ok: false, reason: "a daemon keeps failing", isReady: true } as const;
  const { session, url } = await open({ health: () => health });
  const responses = await Promise.all(["health", "readyz"].map((path) => fetch(`${url}/${path}`)));
  expect(responses.map(({ status }) => status)).toEqual([503, 200]);
  const request = encodeFramed(healthRequest, {});
  const { message } = await call(session, "grpc.health.v1.Health/Check", request);
  expect(decode(healthResponse, message).status).toBe("SERVING");
});

test("probes and gRPC health checks report whether the node is serving", async () => {
  const health = { ok: true, reason: "no leader" };
  const { session, url, port } = await open({ health: () => ({ ...health }) });
  const check = (service: string) =>
    call(session, "grpc.health.v1.Health/Check", encodeFramed(healthRequest, { service }));
  const statusAt = async (path: string) => (await fetch(`${url}${path}`)).status;
  const watched: string[] = [];
  openStream(session, "grpc.health.v1.Health/Watch")
    .on("data", (bytes: Buffer) => watched.push(decode(healthResponse, bytes.subarray(5)).status))
    .end(encodeFramed(healthRequest, {}));
  await expect.poll(() => watched).toEqual(["SERVING"]);
  expect(decode(healthResponse, (await check("")).message).status).toBe("SERVING");
  expect((await check("other")).status).toBe("5");
  expect([await statusAt("/livez"), await statusAt("/readyz?verbose")]).toEqual([200, 200]);
  const withoutHost = await sendRaw(port, [Buffer.from("GET /health HTTP/1.0\r\n\r\n")]);
  expect(String(withoutHost)).toMatch(/^HTTP\/1.1 200 /);
  const checkAsHaproxy = async (path: string) =>
    String(await sendRaw(port, [Buffer.from(`OPTIONS ${path} HTTP/1.0\r\n\r\n`)])).split(" ")[1];
  expect([await checkAsHaproxy("/health"), await checkAsHaproxy("/readyz")]).toEqual([
    "204",
    "200",
  ]);

  health.ok = false;
  await expect.poll(() => watched).toEqual(["SERVING", "NOT_SERVING"]);
  expect([await statusAt("/livez"), await statusAt("/readyz")]).toEqual([200, 503]);
  expect([await checkAsHaproxy("/health"), await checkAsHaproxy("/readyz")]).toEqual([
    "503",
    "503",
  ]);
});

test("a long response that is not read ends, even if no other client waits", async () => {
  const { session } = await open();
  for (const key of ["k1", "k2"])
    await call(session, "etcdserverpb.KV/Put", put(key, "v".repeat(1_000_000)));
  holdTimeouts();
  const all = encodeFramed(schema.rangeRequest, { key: toBytes("k"), range_end: toBytes("l") });
  const stream = openStream(session, "etcdserverpb.KV/Range").pause().end(all);
  await once(stream, "response");
  while (!stream.closed) {
    vi.advanceTimersByTime(10_000);
    await new Promise(setImmediate);
  }
  expect(stream.rstCode).toBe(2);
});

test("a request that waits for a lock counts towards the limit on open requests until it ends", async () => {
  const { session, url } = await open();
  const others = { address: host, bytes: 2 ** 27 - 15_000, disconnect: () => undefined };
  openRequests.track(others, others);
  onTestFinished(() => openRequests.release(others));
  const lock = encodeFramed(lockRequest, { name: toBytes("n".repeat(10_000)) });
  expect(await call(session, "v3lockpb.Lock/Lock", lock)).toMatchObject({ status: "0" });
  const waiter = openStream(session, "v3lockpb.Lock/Lock").end(lock);
  expect(await call(session, "v3lockpb.Lock/Lock", lock)).toMatchObject({ status: "8" });
  const body = JSON.stringify({ key: btoa("k".repeat(6_000)) });
  const read = async () => (await fetch(`${url}/v3/kv/range`, { method: "POST", body })).status;
  expect(await read()).toBe(429);
  waiter.close(8);
  await expect.poll(read, patience).toBe(200);
  expect(await read()).toBe(200);
});

test("a connection is closed if the buffers of all connections exceed their limit", async () => {
  const limits = { ...httpLimits, bufferedBytesMax: 60_000 };
  const { server } = await start({ store: loneStore() }, { limits });
  const create_request = create(schema.watchCreateRequest, { key: toBytes("k") });
  const request = encodeFramed(schema.watchRequest, { create_request });
  for (let count = 1; count <= 2; count += 1) {
    // The call cannot send its first response, so it reads no further requests.
    const settings = { initialWindowSize: 0 };
    const session = connect(`http://${host}:${server.port}`, { settings });
    session.on("error", () => undefined);
    onTestFinished(() => session.destroy());
    const stream = openStream(session, "etcdserverpb.Watch/Watch");
    stream.write(request);
    await expect.poll(() => server.calls.watching().watches, patience).toBe(count);
    stream.write(Buffer.alloc(40_000));
  }
  await expect.poll(() => server.calls.watching().watches, patience).toBe(1);
});
