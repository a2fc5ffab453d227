/** Calls whose idempotency key a member would ignore. */
import { afterEach, expect, test, vi } from "vitest";
import { findCallKind, storeReads } from "../../../node/client/callKind.ts";
import { createClient } from "../../../node/client/index.ts";
import { paths } from "../../../node/src/http/etcd/gatewayPaths.ts";
import { freePort } from "../../support/processes.ts";
import { a, b, json, problem, silent, stubMembers, unreachable } from "./members.ts";

afterEach(() => {
  vi.useRealTimers();
});

const done = () => json({ done: true });
const etcdError = (status: number, code: number, message: string) =>
  Response.json({ error: message, message, code }, { status });

/** The second member serves every call. */
async function call(route: `${string} /${string}`, respond: () => Response | Promise<Response>) {
  vi.useFakeTimers();
  const members = stubMembers({ [a]: [respond], [b]: [done] });
  const service = createClient({ members: [a, b], fetch: members.fetch }).service();
  const pending = service.call(route).catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(65_000);
  return { result: await pending, order: members.order(), key: members.asked[0]?.key };
}

test.each([
  ["POST /v3/kv/put", unreachable],
  ["POST /v3/kv/txn", silent],
  ["POST /v3beta/kv/deleterange", () => Response.json({ code: 14 }, { status: 503 })],
  ["POST /v3/orders/7/status", unreachable],
  ["POST /v3/kv/put", () => etcdError(408, 1, "context canceled")],
  ["POST /v3/kv/put", () => new Response("<html>", { status: 429 })],
  ["POST /v3/lease/grant", () => new Response("<html>", { status: 502 })],
  ["PUT /@cluster/shares", () => problem(504, "commit.timeout")],
] as const)("%s is not repeated once it may have run", async (route, respond) => {
  expect(await call(route, respond)).toMatchObject({
    result: { name: "UnansweredError", outcome: "indefinite", idempotencyKey: null },
    order: [a],
    key: null,
  });
});

test.each([
  ["POST /v3/kv/range", silent],
  ["POST /v3/auth/user/list", unreachable],
  ["PUT /@cluster/shares", () => problem(503, "leader.unknown")],
  ["POST /v3/kv/put", () => etcdError(503, 14, "etcdserver: no leader")],
] as const)("%s is repeated if it only reads, or has not run", async (route, respond) => {
  expect(await call(route, respond)).toMatchObject({ result: { done: true }, order: [a, b] });
});

test.each([
  [{ compare: [{}], success: [{ request_range: {} }], failure: [{ request_range: {} }] }, "read"],
  [{ success: [{ request_range: {} }], failure: [{ request_put: {} }] }, "write"],
  [{ success: [{ request_range: {}, request_put: {} }] }, "write"],
  [{ success: [{ request_range: {} }], Failure: [{ request_put: {} }] }, "write"],
])("the transaction %j is a %s", (body, kind) => {
  expect(findCallKind("POST", "/v3/kv/txn", body)).toBe(kind);
});

test("the store serves every route that counts as its read", () => {
  expect(Object.keys(paths)).toEqual(expect.arrayContaining([...storeReads]));
});

test("a service's command that is named like a read of the store has a key", async () => {
  expect((await call("POST /v3.1/orders/7/status", done)).key).toEqual(expect.any(String));
});

test("etcd's 404 is a refusal, and no other member is asked", async () => {
  const title = "etcdserver: requested lease not found";
  expect(await call("POST /v3/kv/put", () => etcdError(404, 5, title))).toMatchObject({
    result: { name: "RefusedError", outcome: "definite", problem: { title, grpcCode: 5 } },
    order: [a],
  });
});

test("a write waits longer than an attempt of a command", async () => {
  const late = () => new Promise<Response>((resolve) => setTimeout(() => resolve(done()), 20_000));
  expect(await call("POST /v3/kv/put", late)).toMatchObject({ result: { done: true }, order: [a] });
});

test("a write moves on from a member that refuses the connection", async () => {
  const down = `http://127.0.0.1:${await freePort()}`;
  const members = stubMembers({ [b]: [done] });
  const store = createClient({
    members: [down, b],
    fetch: (url, init) => (String(url).startsWith(down) ? fetch : members.fetch)(url, init),
  }).service();
  expect(await store.call("POST /v3/kv/put")).toEqual({ done: true });
});

const keyRefused = () => problem(400, "idempotency.unsupported");

test.each([
  ["a result", done, { done: true }],
  ["a bare 404", () => new Response(null, { status: 404 }), { outcome: "indefinite" }],
  [
    "an unknown outcome",
    () => problem(504, "anchor.unconfirmed"),
    { outcome: "indefinite", idempotencyKey: null },
  ],
])(
  "a raw or anchored route is sent once without its key, and gives %s",
  async (_, respond, result) => {
    const members = stubMembers({ [a]: [keyRefused, respond], [b]: [done] });
    const service = createClient({ members: [a, b], fetch: members.fetch }).service();
    expect(await service.call("POST /draw").catch((error: unknown) => error)).toMatchObject(result);
    expect(members.asked).toMatchObject([
      { member: a, key: expect.any(String) },
      { member: a, key: null },
    ]);
  },
);

test("the caller's own key is never dropped, because its repetition would run again", async () => {
  const members = stubMembers({ [a]: [keyRefused, done] });
  const service = createClient({ members: [a], fetch: members.fetch }).service();
  await expect(service.call("POST /draw", { idempotencyKey: "mine" })).rejects.toMatchObject({
    outcome: "definite",
    problem: { code: "idempotency.unsupported" },
  });
});

test.each([
  [{}, { done: true }],
  [{ timeoutMs: 30_000 }, { outcome: "indefinite" }],
])("with the options %j, an anchored command that takes 45 s gives %j", async (options, result) => {
  vi.useFakeTimers();
  const slow = () => new Promise<Response>((resolve) => setTimeout(() => resolve(done()), 45_000));
  const { fetch } = stubMembers({ [a]: [keyRefused, "timeoutMs" in options ? silent : slow] });
  const service = createClient({ members: [a], fetch, ...options }).service();
  const pending = service.call("POST /draw").catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(45_001);
  expect(await pending).toMatchObject(result);
});

test("a command that may have run with its key is not sent without it", async () => {
  const members = stubMembers({ [a]: [unreachable], [b]: [keyRefused, done] });
  const service = createClient({ members: [a, b], fetch: members.fetch }).service();
  await expect(service.call("POST /draw")).rejects.toMatchObject({ outcome: "indefinite" });
  expect(members.order()).toEqual([a, b]);
});
