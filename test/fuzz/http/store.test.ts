/** The store with malicious clients: others are served, and their watches miss nothing. */
import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { connect as connectSocket, createServer } from "node:net";
import { text } from "node:stream/consumers";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { calls } from "../../../node/src/http/etcd/api.ts";
import { paths } from "../../../node/src/http/etcd/gatewayPaths.ts";
import { toJson } from "../../../node/src/http/etcd/json.ts";
import { streams } from "../../../node/src/http/etcd/streams.ts";
import { httpLimits } from "../../../node/src/http/server.ts";
import { create, type ValueOf } from "../../../node/src/stateMachine/etcd/message.ts";
import {
  putRequest,
  watchCreateRequest,
  watchRequest,
  watchResponse,
} from "../../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";
import { loneStore } from "../../support/loneStore.ts";
import { byteMutations, jsonMutations, mutateBytes, mutateJson } from "../support/mutations.ts";
import { runs } from "../support/runs.ts";
import { arbitraryMessage, frameMessage } from "./messages.ts";
import { retryOnTimeout, startTarget } from "./target.ts";

let target: Awaited<ReturnType<typeof startTarget>>;
beforeAll(async () => {
  // A node's own limits: these clients hold the shared thread for so long that short ones would refuse their greetings.
  target = await startTarget(null, { store: loneStore() }, httpLimits);
});
afterAll(() => target.close());

const toUrl = (path: string) => `http://127.0.0.1:${target.port}/v3/${path}`;

async function put(key: string, value = ""): Promise<void> {
  const request = create(putRequest, { key: toBytes(key), value: toBytes(value) });
  const body = JSON.stringify(toJson(putRequest, request));
  const response = await retryOnTimeout(() => fetch(toUrl("kv/put"), { method: "POST", body }));
  expect([response.status, await response.json()]).toEqual([200, expect.anything()]);
}

/** Statuses for errors of the client, and for calls that a single node cannot serve. */
const refusals = [400, 401, 403, 404, 408, 409, 429, 501, 503];
/** Calls that continue, or wait for others, are cancelled after this time. */
const cancelAfterMs = 100;
const stillOpen = { status: 0, text: "" };

const nearlyValidRequests = fc
  .constantFrom(...Object.entries(paths))
  .chain(([path, name]) => {
    const { request } = calls[name] ?? streams[name] ?? expect.fail(`there is no ${name}`);
    const body = arbitraryMessage(request).map((message) => toJson(request, message));
    return fc.tuple(fc.constant(path), body, fc.array(jsonMutations, { maxLength: 2 }));
  })
  .map(([path, body, mutations]) => ({ path, body: mutations.reduce<unknown>(mutateJson, body) }));

test("a nearly valid message succeeds or gets one of etcd's errors, at every path", async () => {
  await fc.assert(
    fc.property(nearlyValidRequests, async ({ path, body }) => {
      const result = await retryOnTimeout(() => {
        const signal = AbortSignal.timeout(cancelAfterMs);
        const options = { method: "POST", body: JSON.stringify(body) ?? "", signal };
        return fetch(toUrl(path), options)
          .then(async (response) => ({ status: response.status, text: await response.text() }))
          .catch((error: unknown) => (signal.aborted ? stillOpen : Promise.reject(error)));
      });
      if (result === stillOpen || result.status === 200) return;
      const refusal = JSON.parse(result.text) as { readonly code?: number };
      // Where etcd has no specific code, it also returns 500: for a lost lock, or an election without a winner.
      const isNamed = result.status === 500 && refusal.code === 2;
      expect(isNamed || refusals.includes(result.status), result.text).toBe(true);
    }),
    runs(500),
  );
  expect(target.logged()).toEqual([]);
  await clearAlarms();
  await put("after");
});

/** Some of the random messages raise an alarm, which stops all puts. */
async function clearAlarms(): Promise<void> {
  const sendAlarmRequest = (body: object) =>
    fetch(toUrl("maintenance/alarm"), { method: "POST", body: JSON.stringify(body) });
  const { alarms = [] } = (await (await sendAlarmRequest({})).json()) as {
    readonly alarms?: readonly object[];
  };
  for (const alarm of alarms)
    await (await sendAlarmRequest({ ...alarm, action: "DEACTIVATE" })).text();
}

/** The recorded bytes of a client that puts a key and watches it. */
async function recordSession(): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  const relay = createServer((client) => {
    const server = connectSocket(target.port, "127.0.0.1");
    client.on("data", (piece: Buffer) => chunks.push(piece));
    client.on("error", () => server.destroy());
    server.on("error", () => client.destroy());
    client.pipe(server).pipe(client);
  });
  await new Promise<void>((resolve) => relay.listen(0, "127.0.0.1", resolve));
  const address = relay.address();
  const port = typeof address === "object" ? address?.port : undefined;
  const session = connect(`http://127.0.0.1:${port}`);
  const stream = open(session, "etcdserverpb.KV/Put");
  stream.end(frameMessage(encode(putRequest, create(putRequest, { key: toBytes("a") }))));
  await text(stream);
  session.destroy();
  relay.close();
  return new Uint8Array(Buffer.concat(chunks));
}

/** Sends only these bytes. Resolves once the server has closed the connection. */
function sendRaw(bytes: Uint8Array): Promise<void> {
  return new Promise((resolve) => {
    const socket = connectSocket(target.port, "127.0.0.1");
    socket.on("error", () => undefined);
    socket.on("close", () => resolve());
    socket.resume();
    socket.end(bytes);
  });
}

test("malformed HTTP/2 frames close only their own connection", async () => {
  const conversation = await recordSession();
  expect(Buffer.from(conversation).toString("latin1")).toContain("PRI * HTTP/2.0");
  const otherSession = connect(`http://127.0.0.1:${target.port}`);
  onTestFinished(() => otherSession.destroy());
  const watcher = watch(otherSession);
  await watcher.created;
  const broken = fc.array(byteMutations, { minLength: 1, maxLength: 4 });
  await fc.assert(
    fc.property(fc.array(broken, { minLength: 1, maxLength: 20 }), async (all) => {
      await Promise.all(all.map((each) => sendRaw(each.reduce(mutateBytes, conversation))));
    }),
    runs(200),
  );
  expect(target.logged()).toEqual([]);
  await put("still/there");
  await expect.poll(() => watcher.keys()).toContain("still/there");
});

function open(session: ClientHttp2Session, path: string): ClientHttp2Stream {
  const headers = { ":method": "POST", ":path": `/${path}`, "content-type": "application/grpc" };
  const stream = session.request(headers);
  stream.on("error", () => undefined);
  return stream;
}

const sendWatchRequest = (
  stream: ClientHttp2Stream,
  request: Partial<ValueOf<typeof watchRequest>>,
) => stream.write(frameMessage(encode(watchRequest, create(watchRequest, request))));
const everything = create(watchCreateRequest, { key: toBytes("\0"), range_end: toBytes("\0") });

/** A watch on all keys, by a client that reads its events. */
function watch(session: ClientHttp2Session) {
  const stream = open(session, "etcdserverpb.Watch/Watch");
  const seen: string[] = [];
  const created = once(stream, "data");
  let pending = Buffer.alloc(0);
  stream.on("data", (piece: Buffer) => {
    pending = Buffer.concat([pending, piece]);
    while (pending.length >= 5 && pending.length >= 5 + pending.readUInt32BE(1)) {
      const end = 5 + pending.readUInt32BE(1);
      const { events } = decode(watchResponse, pending.subarray(5, end));
      seen.push(...events.map(({ kv }) => kv?.key ?? ""));
      pending = pending.subarray(end);
    }
  });
  sendWatchRequest(stream, { create_request: everything });
  return { created, keys: (): readonly string[] => seen };
}

test("thousands of short-lived or stalled watches do not block other watches", async () => {
  const sessions = Array.from({ length: 10 }, () => connect(`http://127.0.0.1:${target.port}`));
  onTestFinished(() => {
    for (const session of sessions) session.destroy();
  });
  const [first, ...others] = sessions;
  if (first === undefined) return;
  const watcher = watch(first);
  await watcher.created;
  await put("storm/begins");
  await expect.poll(() => watcher.keys()).toContain("storm/begins");
  for (const [nth, session] of others.entries()) {
    const stream = open(session, "etcdserverpb.Watch/Watch");
    for (let watch_id = 1; watch_id <= 1_000; watch_id += 1) {
      sendWatchRequest(stream, { create_request: { ...everything, watch_id, start_revision: 1 } });
      if (nth % 3 !== 0) sendWatchRequest(stream, { cancel_request: { watch_id } });
    }
    // Some end the call, and some disconnect in the middle of it.
    if (nth % 3 === 1) stream.end();
    if (nth % 3 === 2) setImmediate(() => session.destroy());
  }
  const keys = Array.from({ length: 200 }, (_, nth) => `storm/${nth}`);
  for (const key of keys) await put(key, "x".repeat(10_000));
  await expect.poll(() => watcher.keys().length).toBe(keys.length + 1);
  expect(watcher.keys()).toEqual(["storm/begins", ...keys]);
  expect(target.logged()).toEqual([]);
}, 90_000);
