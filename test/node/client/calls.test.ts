import { afterEach, beforeEach, expect, test, vi } from "vitest";
import {
  type ClientOptions,
  createClient,
  RefusedError,
  UnansweredError,
} from "../../../node/client/index.ts";
import type { counter } from "../../../node/src/services/counter/index.ts";
import type { flags } from "../../../node/src/services/flags/index.ts";
import { a, b, c, json, problem, silent, stubMembers, unreachable } from "./members.ts";

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.restoreAllMocks();
  vi.useRealTimers();
});

type StubCluster = ReturnType<typeof stubMembers>;
const createTestClient = ({ fetch }: StubCluster, options: Partial<ClientOptions> = {}) =>
  createClient({ members: [a], fetch, ...options });
const createCounterClient = (scripted: StubCluster, options?: Partial<ClientOptions>) =>
  createTestClient(scripted, options).service<typeof counter>();

/** The outcome of a call, while the fake clock advances. */
async function settleWithFakeTimers<Result>(call: Promise<Result>): Promise<Result> {
  const settled = call.then(
    () => undefined,
    () => undefined,
  );
  const passing = vi.advanceTimersByTimeAsync(120_000);
  await Promise.all([settled, passing]);
  return call;
}

const counterResponse = () => json({ value: 1 });

test("an interrupted command is sent to the next member with the same idempotency key", async () => {
  const cluster = stubMembers({
    [a]: [unreachable],
    [b]: [counterResponse],
    [c]: [counterResponse],
  });
  const client = createCounterClient(cluster, { members: [a, b] });
  expect(await client.call("POST /increment")).toEqual({ value: 1 });
  expect(cluster.order()).toEqual([a, b]);
  const [first, second] = cluster.asked;
  expect(first?.key).toMatch(/^[0-9a-f]{32}$/);
  expect(second?.key).toBe(first?.key);
});

test("each command gets its own idempotency key, unless the caller supplies one", async () => {
  const cluster = stubMembers({ [a]: [counterResponse] });
  const client = createCounterClient(cluster);
  await client.call("POST /increment");
  await client.call("POST /increment");
  await client.call("POST /increment", { idempotencyKey: "order-17" });
  const keys = cluster.asked.map(({ key }) => key);
  expect(new Set(keys).size).toBe(3);
  expect(keys[2]).toBe("order-17");
});

test("the client discovers all members from any one of them", async () => {
  const cluster = stubMembers({ [a]: [counterResponse, unreachable], [b]: [counterResponse] });
  const client = createCounterClient(cluster);
  await client.call("GET /counter");
  await client.call("GET /counter");
  expect(cluster.order()).toEqual([a, a, b]);
});

test("the member that responded last is called first", async () => {
  const cluster = stubMembers({ [a]: [unreachable], [b]: [counterResponse] });
  const client = createCounterClient(cluster, { members: [a, b] });
  await client.call("GET /counter");
  await client.call("GET /counter");
  expect(cluster.order()).toEqual([a, b, b]);
});

test("an attempt times out after 6 s without a response", async () => {
  const cluster = stubMembers({ [a]: [silent], [b]: [counterResponse] });
  const startedMs = performance.now();
  const call = createCounterClient(cluster).call("GET /counter");
  await vi.advanceTimersByTimeAsync(5_999);
  expect(cluster.order()).toEqual([a]);
  await vi.advanceTimersByTimeAsync(1);
  expect(await call).toEqual({ value: 1 });
  expect(performance.now() - startedMs).toBe(6_000);
});

test("two unresponsive members do not prevent a call from reaching the third member", async () => {
  const cluster = stubMembers({ [a]: [silent], [b]: [silent], [c]: [counterResponse] });
  const call = createCounterClient(cluster, { members: [a, b, c] }).call("GET /counter");
  expect(await settleWithFakeTimers(call)).toEqual({ value: 1 });
  expect(cluster.order()).toEqual([a, b, c]);
});

test("after a call timed out at an unresponsive member, the next call goes to another member", async () => {
  const cluster = stubMembers({ [a]: [silent], [b]: [counterResponse] });
  const client = createCounterClient(cluster, { members: [a, b], timeoutMs: 3_000 });
  await expect(settleWithFakeTimers(client.call("GET /counter"))).rejects.toThrow(UnansweredError);
  expect(await settleWithFakeTimers(client.call("GET /counter"))).toEqual({ value: 1 });
});

test("an empty member list from a member that has just started does not make the client forget the other members", async () => {
  const starting = () => problem(503, "node.starting");
  const cluster = stubMembers({ [a]: [counterResponse, starting], [b]: [counterResponse] });
  let hasRestarted = false;
  const fetch: typeof cluster.fetch = async (url, init) =>
    hasRestarted && url === `${a}/members` ? json([]) : cluster.fetch(url, init);
  const client = createCounterClient(cluster, { fetch });
  await settleWithFakeTimers(client.call("GET /counter"));
  hasRestarted = true;
  // The list has to arrive before the refusal does.
  cluster.fetch = delayed(cluster.fetch);
  expect(await settleWithFakeTimers(client.call("GET /counter"))).toEqual({ value: 1 });
});

function delayed(fetch: StubCluster["fetch"]): StubCluster["fetch"] {
  return async (...request) => {
    await new Promise((resolve) => setTimeout(resolve, 10));
    return fetch(...request);
  };
}

test("the client honours a member's Retry-After, and calls other members meanwhile", async () => {
  const busy = () => problem(503, "leader.unknown", {}, { "retry-after": "3" });
  const cluster = stubMembers({ [a]: [busy, counterResponse], [b]: [busy, busy] });
  const call = createCounterClient(cluster, { members: [a, b] }).call("POST /increment");
  await vi.advanceTimersByTimeAsync(2_999);
  expect(cluster.order()).toEqual([a, b]);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(await call).toEqual({ value: 1 });
  expect(cluster.order()).toEqual([a, b, a]);
});

test("a Retry-After of a year is honoured", async () => {
  const unavailable = () => problem(503, "x", {}, { "retry-after": "31536000" });
  const cluster = stubMembers({ [a]: [unavailable] });
  const timers = vi.spyOn(globalThis, "setTimeout");
  await expect(
    settleWithFakeTimers(createCounterClient(cluster).call("GET /counter")),
  ).rejects.toThrow("no response");
  // A delay above the timers' maximum would fire immediately, in a loop.
  expect(timers.mock.calls.length).toBeLessThan(10);
  expect(cluster.order()).toEqual([a]);
});

test("an `overloaded` error pauses calls to all members", async () => {
  const overloaded = () => problem(503, "overloaded", {}, { "retry-after": "3" });
  const cluster = stubMembers({ [a]: [overloaded, counterResponse], [b]: [counterResponse] });
  const call = createCounterClient(cluster).call("POST /increment");
  await vi.advanceTimersByTimeAsync(2_999);
  expect(cluster.order()).toEqual([a]);
  await vi.advanceTimersByTimeAsync(1_000);
  expect(await call).toEqual({ value: 1 });
});

test("the client follows a follower's leader hint, but never from TLS to plain HTTP", async () => {
  const elsewhere = () => problem(421, "leader.elsewhere", { leader: c });
  const plain = stubMembers({ [a]: [elsewhere], [b]: [counterResponse], [c]: [counterResponse] });
  await settleWithFakeTimers(createCounterClient(plain).call("POST /increment"));
  expect(plain.order()).toEqual([a, c]);
  const secure = stubMembers({ "https://a": [elsewhere, counterResponse], [c]: [counterResponse] });
  await settleWithFakeTimers(
    createCounterClient(secure, { members: ["https://a"] }).call("POST /increment"),
  );
  expect(secure.order()).toEqual(["https://a", "https://a"]);
});

test("a refusal is thrown immediately, with all fields of the service's problem document", async () => {
  const changed = () => problem(409, "flag.changed", { version: 3, detail: "it has changed" });
  const cluster = stubMembers({ [a]: [changed], [b]: [counterResponse] });
  const input = { params: { name: "dark mode/1" }, body: { on: true } };
  const error = await createTestClient(cluster)
    .service<typeof flags>()
    .call("PUT /flags/:name", input)
    .catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(RefusedError);
  expect(error).toMatchObject({
    status: 409,
    code: "flag.changed",
    outcome: "definite",
    problem: { version: 3 },
    message: "flag.changed: it has changed",
  });
  expect(cluster.asked.map(({ path }) => path)).toEqual(["/flags/dark%20mode%2F1"]);
});

test("a timeout reports whether the command may have been applied, and its idempotency key", async () => {
  const unknown = () => problem(503, "leader.unknown");
  const never = createCounterClient(stubMembers({ [a]: [unknown] }));
  const noLeader = settleWithFakeTimers(never.call("POST /increment", { timeoutMs: 5_000 }));
  await expect(noLeader).rejects.toMatchObject({
    name: "UnansweredError",
    outcome: "definite",
    message: "no response in 5000 ms from http://a (leader.unknown: leader.unknown)",
    cause: { message: "leader.unknown: leader.unknown" },
  });
  const maybeApplied = createCounterClient(
    stubMembers({ [a]: [() => problem(504, "x"), unknown] }),
  );
  const indefiniteCall = settleWithFakeTimers(
    maybeApplied.call("POST /increment", { idempotencyKey: "k" }),
  );
  await expect(indefiniteCall).rejects.toBeInstanceOf(UnansweredError);
  await expect(indefiniteCall).rejects.toMatchObject({
    outcome: "indefinite",
    idempotencyKey: "k",
  });
});

test("the client's default timeout applies to calls without a timeout of their own", async () => {
  const client = createCounterClient(stubMembers({ [a]: [silent] }), { timeoutMs: 2_000 });
  const call = settleWithFakeTimers(client.call("GET /counter"));
  await expect(call).rejects.toThrow("no response in 2000 ms");
  const other = settleWithFakeTimers(client.call("GET /counter", { timeoutMs: 3_000 }));
  await expect(other).rejects.toThrow("no response in 3000 ms");
});

test("a timeout lists each member's last error", async () => {
  const refused = () => Promise.reject(new TypeError("fetch failed", { cause: new Error("down") }));
  const cluster = stubMembers({ [a]: [refused], [b]: [() => problem(503, "x"), silent] });
  const call = settleWithFakeTimers(
    createCounterClient(cluster).call("GET /counter", { timeoutMs: 5_000 }),
  );
  await expect(call).rejects.toThrow(
    "no response in 5000 ms from http://a (fetch failed: down), http://b (x: x)",
  );
});

test("a token that expires between two attempts makes the outcome indefinite", async () => {
  const tokens = ["first", "second"];
  const expired = () => problem(401, "request.unauthorized");
  const cluster = stubMembers({ [a]: [() => problem(504, "leader.lost")], [b]: [expired] });
  const client = createCounterClient(cluster, { token: () => tokens.shift() ?? "" });
  await expect(settleWithFakeTimers(client.call("POST /increment"))).rejects.toMatchObject({
    code: "request.unauthorized",
    outcome: "indefinite",
  });
  const sentTokens = cluster.asked.map(({ headers }) => headers.get("authorization"));
  expect(sentTokens).toEqual(["first", "second"]);
});

test("an error that is raised before the idempotency check leaves an earlier attempt's outcome indefinite", async () => {
  const noRoute = () => problem(404, "request.unknownPath");
  const member = (respond: () => Response) => ({ [a]: [unreachable], [b]: [respond] });
  const clients = [noRoute, () => problem(409, "flag.changed")].map((respond) =>
    createCounterClient(stubMembers(member(respond)), { members: [a, b] }).call("POST /increment"),
  );
  const [indefiniteCall, definiteCall] = clients.map(settleWithFakeTimers);
  await expect(indefiniteCall).rejects.toMatchObject({
    name: "RefusedError",
    outcome: "indefinite",
  });
  await expect(definiteCall).rejects.toMatchObject({ name: "RefusedError", outcome: "definite" });
});

test("a 404 without a problem document makes the client try the next member", async () => {
  const page = () => new Response("<html>", { status: 404 });
  const foreign = () => problem(405, "x", { outcome: undefined });
  const cluster = stubMembers({ [a]: [page], [b]: [foreign], [c]: [counterResponse] });
  const client = createCounterClient(cluster, { members: [a, b, c] });
  expect(await client.call("POST /increment")).toEqual({ value: 1 });
  expect(cluster.order()).toEqual([a, b, c]);
});

test("a command does not follow a redirect, and the error names the redirect's target", async () => {
  const moved = () => new Response(null, { status: 302, headers: { location: `${c}/login` } });
  const cluster = stubMembers({ [a]: [moved] });
  const client = createCounterClient(cluster);
  await expect(settleWithFakeTimers(client.call("POST /increment"))).rejects.toMatchObject({
    outcome: "indefinite",
    cause: { message: expect.stringContaining(`a redirect to ${c}/login`) },
  });
  const reads = stubMembers({ [a]: [counterResponse] });
  await createCounterClient(reads).call("GET /counter");
  expect([cluster.asked[0], reads.asked[0]].map((one) => one?.redirect)).toEqual([
    "manual",
    "follow",
  ]);
});

test("a token function that hangs or fails ends the call with the correct outcome", async () => {
  const cluster = stubMembers({ [a]: [unreachable] });
  const late = createCounterClient(cluster, { token: silent }).call("POST /increment", {
    timeoutMs: 5_000,
  });
  await expect(settleWithFakeTimers(late)).rejects.toMatchObject({
    name: "UnansweredError",
    outcome: "definite",
    cause: { message: "still waiting for the token" },
  });
  expect(cluster.asked).toEqual([]);
  const tokens = ["first"];
  const token = () => tokens.shift() ?? unreachable();
  const failing = createCounterClient(cluster, { token }).call("POST /increment", {
    idempotencyKey: "k",
  });
  await expect(settleWithFakeTimers(failing)).rejects.toMatchObject({
    outcome: "indefinite",
    idempotencyKey: "k",
    cause: { message: "fetch failed" },
    message: "could not get a token: TypeError: fetch failed",
  });
});

test("the caller can abort a call at any time", async () => {
  const controller = new AbortController();
  const cluster = stubMembers({ [a]: [silent] });
  const call = createCounterClient(cluster).call("POST /increment", { signal: controller.signal });
  const reason = new Error("enough");
  controller.abort(reason);
  await expect(call).rejects.toBe(reason);
});

test("path parameters that would change the route are rejected", async () => {
  const client = createTestClient(stubMembers({ [a]: [counterResponse] })).service<typeof flags>();
  for (const name of ["", ".", ".."]) {
    const call = client.call("DELETE /flags/:name", { params: { name } });
    await expect(call).rejects.toThrow(/^params\.name: expected a string other than/);
  }
  expect(() => createClient({ members: ["127.0.0.1:8081"] })).toThrow(/expected http URLs/);
  expect(() => createClient({ members: [] })).toThrow(/at least one URL/);
});

test("the client discovers no members behind connect", async () => {
  const cluster = stubMembers({
    [a]: [counterResponse, unreachable, counterResponse],
    [b]: [counterResponse],
  });
  const fetch: typeof cluster.fetch = async (...request) => {
    const response = await cluster.fetch(...request);
    response.headers.set("x-through-connect", "true");
    return response;
  };
  const client = createCounterClient({ ...cluster, fetch });
  await client.call("GET /counter");
  await settleWithFakeTimers(client.call("GET /counter"));
  expect(cluster.order()).toEqual([a, a, a]);
});

test("the client stops asking for the members at a URL that does not serve them", async () => {
  const cluster = stubMembers({ [a]: [counterResponse] });
  let askCount = 0;
  const fetch: typeof cluster.fetch = async (url, init) => {
    if (!String(url).endsWith("/members")) return await cluster.fetch(url, init);
    askCount += 1;
    return problem(404, "request.unknownPath");
  };
  const client = createCounterClient({ ...cluster, fetch });
  for (let count = 0; count < 5; count += 1)
    await settleWithFakeTimers(client.call("GET /counter"));
  expect(askCount).toBe(1);
});
