import { once } from "node:events";
import { Agent, type IncomingMessage, request, ServerResponse } from "node:http";
import { expect, onTestFinished, test, vi } from "vitest";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { ClusterError } from "../../../../node/src/errors.ts";
import { httpLimits } from "../../../../node/src/http/server.ts";
import type { StoreAccess } from "../../../../node/src/runtime/api/storeAccess.ts";
import type { CallFault } from "../../../../node/src/runtime/ports.ts";
import { createReplicated } from "../../../../node/src/runtime/state/replicated.ts";
import { EtcdError } from "../../../../node/src/stateMachine/etcd/errors.ts";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import {
  leaseGrantRequest,
  leaseKeepAliveResponse,
} from "../../../../node/src/stateMachine/etcd/schema.ts";
import { encode } from "../../../../node/src/stateMachine/etcd/wire.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { storeOptions } from "../../../support/storeCommands.ts";
import { countTurns } from "../../../support/turns.ts";
import { host, nextResponse, start } from "../wire.ts";

type Attempt = () => ReturnType<StoreAccess["executeRequest"]>;

const failing = (fault: CallFault) => () =>
  Promise.reject(new ClusterError(fault, "as the node said"));

async function renewed(): ReturnType<Attempt> {
  const response = create(leaseKeepAliveResponse, { ID: 7n, TTL: 20 });
  const result = Buffer.from(encode(leaseKeepAliveResponse, response)).toString("latin1");
  return { index: 9, term: term(3), result };
}

/** A store with a lease of 20 s, whose ID is 7. */
async function createStoreWithLease(): Promise<Pick<StoreAccess, "read">> {
  const store = loneStore();
  const command = encode(leaseGrantRequest, { ID: 7n, TTL: 20 });
  const request = { caller: null, service: "etcd/lease-grant" };
  const { signal } = new AbortController();
  await store.executeRequest(
    { ...request, command: Buffer.from(command).toString("latin1") },
    signal,
  );
  return { read: store.read };
}

/** @param attempts the outcome of each command, in order */
async function startStore(attempts: readonly Attempt[], overrides: Partial<StoreAccess> = {}) {
  const replicated = createReplicated(storeOptions);
  const remaining = [...attempts];
  const store: StoreAccess = {
    executeRequest: () =>
      (remaining.shift() ?? failing({ code: "overloaded", retryAfterMs: 1_000 }))(),
    read: async (_consistency, read) => replicated.read(read),
    subscribe: replicated.subscribe,
    copy: replicated.copy,
    size: replicated.size,
    ...overrides,
  };
  const { server } = await start({ store });
  return (path: string, body: object, headers: Record<string, string> = {}) =>
    fetch(`http://${host}:${server.port}/v3/${path}`, {
      method: "POST",
      headers,
      body: JSON.stringify(body),
    });
}

test("a transaction operation with two requests is refused, and the error says how to fix it", async () => {
  const { server } = await start({ store: loneStore() });
  const success = [{ request_range: { key: "YQ==" }, request_put: { key: "YQ==" } }];
  const url = `http://${host}:${server.port}/v3/kv/txn`;
  const response = await fetch(url, { method: "POST", body: JSON.stringify({ success }) });
  expect(response.status).toBe(400);
  expect(await response.text()).toContain("give each an operation of its own");
});

test("a query after a call's path is ignored", async () => {
  const call = await startStore([]);
  expect((await call("kv/range?nocache=1", { key: "YQ==" })).status).toBe(200);
  const { server } = await start({ store: loneStore() });
  expect((await fetch(`http://${host}:${server.port}/version?nocache=1`)).status).toBe(200);
});

test("incomplete bodies count towards the limit on incomplete requests", async () => {
  const limits = { ...httpLimits, headersMs: 300_000, requestMs: 300_000 };
  const { open } = await start({ store: loneStore() }, { limits });
  const head = "POST /v3/kv/put HTTP/1.1\r\nhost: a\r\ncontent-length: 2500000\r\n\r\n";
  const body = Buffer.alloc(2_400_000);
  const sockets = await Promise.all(Array.from({ length: 30 }, open));
  const responses = sockets.map((socket) => once(socket, "data"));
  for (const socket of sockets) socket.write(Buffer.concat([Buffer.from(head), body]));
  expect(String(await Promise.any(responses))).toMatch(/^HTTP\/1.1 429/);
});

test("a connection accepts the next request after one that was too large", async () => {
  const { server } = await start({ store: loneStore() });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  onTestFinished(() => agent.destroy());
  const putBytes = async (bytes: number) => {
    const pending = request({ host, port: server.port, path: "/v3/kv/put", method: "POST", agent });
    pending.end(JSON.stringify({ key: "aw==", value: Buffer.alloc(bytes).toString("base64") }));
    const [response] = (await once(pending, "response")) as [IncomingMessage];
    response.resume();
    await once(response, "end");
    return [response.statusCode, pending.socket?.localPort];
  };
  const [status, port] = await putBytes(4_000_000);
  expect(status).toBe(413);
  expect(await putBytes(4)).toEqual([200, port]);
});

test.each([
  ["that declares 60 MB and has not arrived yet", "content-length: 60000000", "", 60_000_000],
  [
    "that is chunked, too large and not complete yet",
    "transfer-encoding: chunked",
    "400000\r\n",
    0x400000,
  ],
])(
  "a body %s is refused, and its connection accepts the next request",
  async (_, length, head, bytes) => {
    const { open } = await start({ store: loneStore() });
    const socket = await open();
    const put = (more: string, body: string) =>
      socket.write(`POST /v3/kv/put HTTP/1.1\r\nhost: node\r\n${more}\r\n\r\n${body}`);
    put(length, head);
    const isChunked = head !== "";
    const early = isChunked ? bytes - 1 : 0;
    socket.write(Buffer.alloc(early, " "));
    const refusal = await nextResponse(socket);
    expect(refusal).toMatch(
      /^HTTP\/1.1 413 .*"detail":"the body: expected at most 2796202 bytes"/s,
    );
    socket.write(Buffer.alloc(bytes - early, " "));
    if (isChunked) socket.write("\r\n0\r\n\r\n");
    const small = JSON.stringify({ key: "aw==" });
    put(`content-length: ${small.length}`, small);
    expect(await nextResponse(socket)).toMatch(/^HTTP\/1.1 200 /);
  },
);

test("a long response is encoded and written one chunk per event loop turn, and has a Content-Length", async () => {
  const { server } = await start({ store: loneStore() });
  const post = (path: string, body: object) =>
    fetch(`http://${host}:${server.port}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(body),
    });
  const value = Buffer.alloc(300_000, "x").toString("base64");
  const keys = ["YQ==", "Yg==", "Yw==", "ZA=="];
  for (const key of keys) await post("kv/put", { key, value });
  const getTurn = countTurns();
  const turns: number[] = [];
  const { write } = ServerResponse.prototype;
  const spy = vi.spyOn(ServerResponse.prototype, "write").mockImplementation(function (
    this: ServerResponse,
    piece: unknown,
  ) {
    turns.push(getTurn());
    return write.call(this, piece, "utf8");
  });
  onTestFinished(() => spy.mockRestore());
  const response = await post("kv/range", { key: "YQ==", range_end: "ZQ==" });
  const text = await response.text();
  expect(response.headers.get("content-length")).toBe(String(text.length));
  expect(JSON.parse(text)).toMatchObject({ kvs: keys.map((key) => ({ key, value })), count: "4" });
  expect(new Set(turns).size).toBe(turns.length);
  expect(turns.length).toBeGreaterThan(2 * keys.length);
});

test("a lease is renewed although the leader was lost meanwhile", async () => {
  const lost = [failing({ code: "leader.lost" }), failing({ code: "commit.timeout", waitedMs: 9 })];
  const post = await startStore(
    [...lost, failing({ code: "leader.unknown" }), renewed],
    await createStoreWithLease(),
  );
  const response = await post("lease/keepalive", { ID: "7" });
  expect(response.status).toBe(200);
  expect(await response.json()).toMatchObject({ result: { ID: "7", TTL: "20" } });
});

test("a client with an expired token may renew a lease, but may not write", async () => {
  const { read } = createReplicated({ ...storeOptions, rootPassword: "scrypt:00:00" });
  const post = await startStore([renewed], { read: async (_consistency, reader) => read(reader) });
  const headers = { authorization: "ended" };
  expect((await post("kv/put", { key: "YQ==" }, headers)).status).toBe(401);
  expect((await post("lease/keepalive", { ID: "7" }, headers)).status).toBe(200);
});

test("a write whose response was lost is not retried", async () => {
  const post = await startStore([failing({ code: "leader.lost" }), renewed]);
  const response = await post("kv/put", { key: "YQ==" });
  expect(response.status).toBe(503);
  expect(await response.json()).toMatchObject({ error: "etcdserver: request timed out", code: 14 });
});

test("a stream that fails before its first response gets an HTTP error status", async () => {
  const post = await startStore([], await createStoreWithLease());
  const response = await post("lease/keepalive", { ID: "7" });
  expect(response.status).toBe(429);
  expect(await response.json()).toEqual({
    error: {
      grpc_code: 8,
      http_code: 429,
      message: "etcdserver: too many requests",
      http_status: "Too Many Requests",
    },
  });
});

test("a stream that fails after its first response ends with an error message", async () => {
  const replicated = createReplicated(storeOptions);
  let reads = 0;
  const post = await startStore([], {
    async read(_consistency, read) {
      reads += 1;
      // The first read creates the watch, and the second would get its history.
      return reads === 1 ? replicated.read(read) : failing({ code: "leader.unknown" })();
    },
  });
  const response = await post("watch", { create_request: { key: "YQ==", start_revision: 1 } });
  expect(response.status).toBe(200);
  const responses = (await response.text()).trim().split("\n");
  expect(responses.map((response) => JSON.parse(response))).toMatchObject([
    { result: { created: true } },
    { error: { grpc_code: 14, http_code: 503, message: "etcdserver: no leader" } },
  ]);
});

test.each(["kv/range", "watch", "cluster/member/list"])(
  "a node that cannot serve yet drops the connection: %s",
  async (path) => {
    const unavailable = failing({ code: "node.unavailable", reason: "the node is starting" });
    const post = await startStore([], { read: unavailable });
    const pending = post(path, { key: "YQ==", create_request: { key: "YQ==" } });
    await expect(pending).rejects.toThrow("fetch failed");
  },
);

test("transactions may be nested as deeply as in etcd, and deeper ones are refused", async () => {
  const { server } = await start({ store: loneStore() });
  const post = async (path: string, body: string) => {
    const url = `http://${host}:${server.port}/v3/${path}`;
    const response = await fetch(url, { method: "POST", body });
    return `${response.status} ${await response.text()}`;
  };
  const nested = (depth: number) => {
    const put = '{"success":[{"request_put":{"key":"YQ==","value":"MQ=="}}]}';
    return `${'{"success":[{"request_txn":'.repeat(depth)}${put}${"}]}".repeat(depth)}`;
  };
  expect(await post("kv/txn", nested(127))).toMatch(/^200 .*response_put/);
  for (const depth of [128, 200]) {
    expect(await post("kv/txn", nested(depth))).toMatch(
      /^400 .*too many operations in txn request/,
    );
  }
  // The end of this text is not JSON, and is never reached.
  expect(await post("kv/txn", `{"compare":[${"{},".repeat(1_000)}?`)).toMatch(/^400 .*too many op/);
  expect(await post("kv/txn", nested(30_000))).toMatch(
    /^400 .*nested too deep, expected at most 1000 levels/,
  );
  expect(await post("kv/range", '{"key":')).toMatch(/^400 .*expected a JSON object: .*end of JSON/);
});

test.each(["add", "remove", "update", "promote"])(
  "a request to %s a member is refused, because the contract decides membership",
  async (change) => {
    const response = await (await startStore([]))(`cluster/member/${change}`, { ID: "7" });
    expect(response.status).toBe(501);
    expect(await response.json()).toMatchObject({
      code: 12,
      message: expect.stringContaining("the membership contract decides who is a member"),
    });
  },
);

test("a long request from an unauthenticated client is refused before it is parsed", async () => {
  const { server } = await start({ store: loneStore({ rootPassword: "its hash" }) });
  const url = `http://${host}:${server.port}/v3/kv/put`;
  const response = await fetch(url, { method: "POST", body: "[".repeat(100_000) });
  expect(await response.text()).toContain("user name is empty");
});

test("a call that exceeds its deadline gets 504, as in etcd's gateway", async () => {
  const read = () => Promise.reject(new EtcdError("deadline"));
  const response = await (await startStore([], { read }))("kv/range", { key: "YQ==" });
  expect([response.status, await response.json()]).toMatchObject([504, { code: 4 }]);
});
