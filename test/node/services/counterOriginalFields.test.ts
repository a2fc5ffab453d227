/** The fields that clients of the original Python counter read. */
import { expect, onTestFinished, test, vi } from "vitest";
import { createApp } from "../../../node/src/http/app.ts";
import type { LogRecord } from "../../../node/src/runtime/api/evidence.ts";
import type { Consistency } from "../../../node/src/runtime/api/storeAccess.ts";
import { CallError } from "../../../node/src/runtime/calls/calls.ts";
import type { NodeApi } from "../../../node/src/runtime/nodeApi.ts";
import { loadBuiltIn, noExternalSystems } from "../../../node/src/services/load.ts";
import { loneStore } from "../../support/loneStore.ts";
import { base64, client } from "../http/etcd/client.ts";
import { fixture, status } from "../http/fixture.ts";
import { host, start } from "../http/wire.ts";

const { wallet } = status.node;
const nowMs = 1_700_000_000_500;

function stopClock(): void {
  vi.useFakeTimers({ toFake: ["Date"], now: nowMs });
  onTestFinished(() => void vi.useRealTimers());
}

async function get(service: Partial<NodeApi>, path: string, token = ""): Promise<unknown> {
  const headers = token === "" ? {} : { authorization: `Bearer ${token}` };
  return (await createApp(fixture(service)).request(path, { headers })).json();
}

async function storeWithCounter(value: string): Promise<NodeApi["store"]> {
  const store = loneStore();
  const put = { key: base64("dstack-cluster/counter"), value: base64(value) };
  await client({ store }).ask("etcdserverpb.KV/Put", put);
  return store;
}

test("/status of a follower names the leader and when it was last heard", async () => {
  stopClock();
  const follower: Partial<NodeApi> = {
    store: await storeWithCounter("7"),
    status: () => ({ ...status, role: "follower" }),
    leaderHeardAgoMs: () => 250,
  };
  expect(await get(follower, "/status")).toEqual({
    ...status,
    role: "follower",
    instance_id: "ab",
    wallet_address: wallet,
    is_leader: false,
    counter_value: 7,
    total_active_nodes: 3,
    required_votes: 2,
    current_leader: status.leader?.wallet,
    last_leader_heartbeat: 1_700_000_000.25,
  });
  expect(await get(follower, "/counter")).toMatchObject({ instance_id: "ab", is_leader: false });
});

test("/status of a starting node has null for what it does not know", async () => {
  function unavailable(): never {
    throw new CallError({ code: "node.unavailable", reason: "starting" }, "starting");
  }
  const starting: Partial<NodeApi> = {
    store: { ...loneStore(), read: async () => unavailable() },
    status: () => ({ ...status, role: "unregistered", leader: null, members: null, quorum: null }),
  };
  expect(await get(starting, "/status")).toMatchObject({
    is_leader: false,
    counter_value: null,
    total_active_nodes: null,
    required_votes: null,
    current_leader: null,
    last_leader_heartbeat: null,
  });
});

test("/status responds even if the counter's key does not contain a number", async () => {
  const store = await storeWithCounter("seven");
  expect(await get({ store }, "/status")).toMatchObject({ role: "leader", counter_value: null });
});

test("/status shows the counter only to callers who may read it, and never asks the leader", async () => {
  const store = await storeWithCounter("7");
  const app = createApp(fixture({ store }));
  const { ask } = client({ store });
  for (const name of ["root", "anna"]) {
    await ask("etcdserverpb.Auth/UserAdd", { name, password: "secret" });
  }
  await ask("etcdserverpb.Auth/UserGrantRole", { user: "root", role: "root" });
  await ask("etcdserverpb.Auth/AuthEnable", {});
  async function signIn(name: string): Promise<string> {
    const response = await ask("etcdserverpb.Auth/Authenticate", { name, password: "secret" });
    return (response as { token: string }).token;
  }
  const tokens = [await signIn("root"), await signIn("anna"), "not-a-token", ""];
  expect((await app.request("/counter")).status).toBe(401);

  const levels = new Set<Consistency>();
  const read: NodeApi["store"]["read"] = (consistency, reader) => {
    levels.add(consistency);
    return store.read(consistency, reader);
  };
  const responses = tokens.map((token) => get({ store: { ...store, read } }, "/status", token));
  expect(await Promise.all(responses)).toMatchObject(
    [7, null, null, null].map((value) => ({ role: "leader", counter_value: value })),
  );
  expect([...levels]).toEqual(["local"]);

  const { server } = await start({ store });
  const fastResponses = tokens.map(async (token) => {
    const headers = token === "" ? {} : { authorization: `Bearer ${token}` };
    return (await fetch(`http://${host}:${server.port}/status`, { headers })).json();
  });
  expect(await Promise.all(fastResponses)).toEqual(await Promise.all(responses));
});

test("/status builds the node's status only once", async () => {
  const getStatus = vi.fn(() => status);
  const app = createApp(fixture({ store: await storeWithCounter("7"), status: getStatus }));
  expect(await (await app.request("/status")).json()).toMatchObject({ counter_value: 7 });
  expect(getStatus).toHaveBeenCalledOnce();
});

test("/increment has the same fields with and without a query, and for a repeated key", async () => {
  const { server } = await start();
  async function increment(query: string, key: string): Promise<unknown> {
    const init = { method: "POST", headers: { "idempotency-key": key } };
    return (await fetch(`http://${host}:${server.port}/increment${query}`, init)).json();
  }
  const first = await increment("", "a");
  expect(first).toMatchObject({ success: true, new_value: 1, operation_id: 1, index: 1 });
  expect(await increment("?forward=true", "b")).toMatchObject({ success: true, new_value: 2 });
  expect(await increment("", "a")).toEqual(first);
  expect(await increment("?forward=true", "a")).toEqual(first);
});

test("the result that members store for an increment has no added field", async () => {
  const store = loneStore();
  const results: string[] = [];
  const command: NodeApi["command"] = async (request) => {
    const placed = await store.executeRequest(request, { aborted: false });
    results.push(placed.result);
    return placed;
  };
  await createApp(fixture({ store, command })).request("/increment", { method: "POST" });
  expect(results).toEqual([
    expect.stringMatching(/^200{"value":1,"term":1,"index":1,"leader":"[^"]+"}$/),
  ]);
});

test("a refused increment does not report success", async () => {
  const store = await storeWithCounter(String(Number.MAX_SAFE_INTEGER));
  const response = await createApp(fixture({ store })).request("/increment", { method: "POST" });
  expect(response.status).toBe(409);
  expect(await response.json()).not.toHaveProperty("success");
});

test("/log lists the page's increments as operations", async () => {
  const entry = { kind: "command", content: null, hash: "", time: 1_500, term: 3 } as const;
  const entries: LogRecord[] = [
    { ...entry, index: 4, term: 2, application: "counter", result: 1 },
    { ...entry, index: 5 },
    { ...entry, index: 6, application: "counter", result: 2 },
  ];
  const log = () => ({ entries: entries.values(), firstIndex: 1, lastIndex: 6 });
  const operation = { timestamp: 1.5, operation: "increment" };
  expect(await get({ log }, "/log")).toEqual({
    entries,
    firstIndex: 1,
    lastIndex: 6,
    operations: [
      { ...operation, operation_id: 4, new_value: 1, leader: null },
      { ...operation, operation_id: 6, new_value: 2, leader: wallet },
    ],
    total_operations: 2,
  });
  expect(await get({ log }, "/log?limit=1000")).toEqual({ entries, firstIndex: 1, lastIndex: 6 });
});

test('/health reports the status "healthy" with 200, and keeps the numeric status of a problem document', async () => {
  stopClock();
  const healthy = { status: "healthy", instance_id: "ab", timestamp: 1_700_000_000.5 };
  expect(await get({}, "/health")).toEqual({ ok: true, health: "true", ...healthy });
  const health = () => ({ ok: false, reason: "no leader" }) as const;
  expect(await get({ health }, "/health")).toMatchObject({ status: 503 });
});

test("the counter's fields are absent from /status while the counter service is disabled", async () => {
  const services = await loadBuiltIn(noExternalSystems, ["counter"]);
  const response = await createApp({ ...fixture(), services }).request("/status");
  expect(await response.json()).toEqual(status);
});

test.each([
  ["/status", "get", "current_leader"],
  ["/counter", "get", "is_leader"],
  ["/increment", "post", "new_value"],
  ["/log", "get", "operations"],
  ["/health", "get", "timestamp"],
])("OpenAPI describes the added fields of %s, and allows others", async (path, method, field) => {
  const document = await get({}, "/openapi.json");
  const schema = [
    "paths",
    path,
    method,
    "responses",
    "200",
    "content",
    "application/json",
    "schema",
  ];
  expect(document).toHaveProperty([...schema, "properties", field]);
  expect(document).toHaveProperty([...schema, "additionalProperties"], {});
});
