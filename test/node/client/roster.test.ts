import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { openCluster } from "../../../node/client/page.ts";
import { createRosterReader, type RosterOptions } from "../../../node/client/roster.ts";
import { contract, type Listed, startRpcEndpoint } from "./rpcEndpoint.ts";

beforeEach(() => {
  vi.useFakeTimers({ toFake: ["Date"], now: 1_800_000_000_000 });
});
afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

const minuteMs = 60_000;
const dayMs = 86_400_000;
const [a, b, c] = [createMember("a"), createMember("b"), createMember("c")];
const skip = (ms: number) => vi.setSystemTime(Date.now() + ms);

function createMember(digit: string) {
  const id = digit.repeat(40);
  return {
    wallet: `0x${id}`,
    endpoint: `https://${id}-8080s.gateway.test`,
    url: `https://${id}.gateway.test`,
  };
}

async function start(members: readonly Listed[], options: Partial<RosterOptions> = {}) {
  const rpc = await startRpcEndpoint(members);
  const read = createRosterReader({ chainId: 1, contract, rpc: rpc.url, ...options });
  return { rpc, read, listUrls: async () => (await read()).map(({ url }) => url) };
}

test("a member's URL follows from its endpoint, unless memberUrls has one", async () => {
  const withPort = { ...b, endpoint: `${b.endpoint}:9204` };
  const memberUrls = { [c.endpoint]: "http://127.0.0.1:1/members/c/" };
  const { read } = await start([a, withPort, c], { memberUrls });
  expect(await read()).toEqual([
    { wallet: a.wallet, url: a.url },
    { wallet: b.wallet, url: `${b.url}:9204` },
    { wallet: c.wallet, url: "http://127.0.0.1:1/members/c" },
  ]);
});

test("revoked and departing members, and endpoints that are not URLs, are skipped", async () => {
  const endpoints = ["", "constructor", "https://", `${c.endpoint}:99999`, `${c.endpoint}@other`];
  const { listUrls } = await start([
    ...endpoints.map((endpoint) => ({ ...c, endpoint })),
    { ...b, revoked: true },
    { ...c, departing: true },
    a,
  ]);
  expect(await listUrls()).toEqual([a.url]);
});

test("after a recovery, neither the abandoned members nor unchecked ones are called", async () => {
  const { rpc, read, listUrls } = await start([a]);
  await read();
  Object.assign(rpc, { mandate: 0n, members: [b] });
  skip(minuteMs);
  await expect(read()).rejects.toThrow("the contract lists no member that serves");
  rpc.mandate = 2n;
  skip(1_000);
  expect(await listUrls()).toEqual([b.url]);
});

test("calls share one reading for a minute", async () => {
  const { rpc, read } = await start([a]);
  await Promise.all([read(), read()]);
  skip(minuteMs - 1);
  await read();
  expect(rpc.requestCount).toBe(3);
});

test.each([
  ["has slept", dayMs],
  ["has set its clock back", -1_000],
])("a device that %s reads the contract first", async (_, ms) => {
  const { rpc, read, listUrls } = await start([a]);
  await read();
  rpc.members = [b];
  skip(ms);
  expect(await listUrls()).toEqual([b.url]);
});

test("with several endpoints, only the members that all of them list are called", async () => {
  const [ahead, behind] = [await startRpcEndpoint([b, c]), await startRpcEndpoint([a, b])];
  behind.blockMs = () => Date.now() - 24_000;
  const read = createRosterReader({ chainId: 1, contract, rpc: [ahead.url, behind.url] });
  expect(await read()).toEqual([{ wallet: b.wallet, url: b.url }]);
  ahead.members = [
    { ...a, endpoint: c.endpoint },
    { ...b, wallet: c.wallet },
  ];
  skip(minuteMs);
  await expect(read()).rejects.toThrow("rpc: the endpoints agree on no member");
});

test.each([
  ["fails", { fault: "fails" }, /failed at 127.0.0.1:\d+: status 503/],
  ["is of another chain", { chainId: 10 }, /expected chain 1, but 127.0.0.1:\d+ has 10/],
  ["is stale", { blockMs: () => 1_700_000_000_000 }, /has no block after 2023-11-14/],
])("an endpoint that %s has a grace of five minutes", async (_, change, message) => {
  const { rpc, read, listUrls } = await start([a]);
  await read();
  const healthy = { ...rpc };
  Object.assign(rpc, change, { members: [b] });
  skip(4 * minuteMs);
  expect(await listUrls()).toEqual([a.url]);
  skip(minuteMs);
  await expect(read()).rejects.toThrow(message);
  Object.assign(rpc, healthy);
  skip(1_000);
  expect(await listUrls()).toEqual([a.url]);
});

test("an endpoint that hangs delays only the first call of the grace", async () => {
  const { rpc, read, listUrls } = await start([a]);
  await read();
  rpc.fault = "hangs";
  let timeout = new AbortController();
  vi.spyOn(AbortSignal, "timeout").mockImplementation(() => timeout.signal);
  skip(minuteMs);
  const first = listUrls();
  timeout.abort(new Error("timed out"));
  expect(await first).toEqual([a.url]);
  timeout = new AbortController();
  skip(minuteMs);
  expect(await listUrls()).toEqual([a.url]);
  skip(3 * minuteMs);
  const late = read();
  timeout.abort(new Error("timed out"));
  await expect(late).rejects.toThrow("timed out");
});

test.each([dayMs, -dayMs])("a device that is %i ms off waits for a new block", async (offsetMs) => {
  const { rpc, read, listUrls } = await start([a]);
  rpc.blockMs = () => Date.now() - offsetMs;
  await expect(read()).rejects.toThrow("has no block after");
  skip(2_000);
  expect(await listUrls()).toEqual([a.url]);
});

test("an endpoint that got stuck while the device slept is stale", async () => {
  const { rpc, read } = await start([a]);
  await read();
  const stuckMs = Date.now() + minuteMs;
  rpc.blockMs = () => stuckMs;
  skip(dayMs);
  await expect(read()).rejects.toThrow("has no block after");
});

test("a local chain may be idle", async () => {
  const { rpc, listUrls } = await start([a], { chainId: 31_337 });
  Object.assign(rpc, { chainId: 31_337, blockMs: () => Date.now() - dayMs });
  expect(await listUrls()).toEqual([a.url]);
});

test("openCluster outlasts a passing failure of the endpoint", async () => {
  vi.useRealTimers();
  const rpc = await startRpcEndpoint([a]);
  rpc.fault = "fails";
  const opening = openCluster({ chainId: 1, contract, rpc: rpc.url });
  await expect.poll(() => rpc.requestCount).toBe(3);
  rpc.fault = null;
  expect(await opening).toHaveProperty("service");
});

test.each([
  [{ chainId: "1" }, 'chainId: expected a positive number, got "1"'],
  [{ chainId: 8453 }, "rpc: expected chain 8453, but"],
  [{ contract: "CONTRACT" }, 'contract: expected an address, got "CONTRACT"'],
  [{ contract: a.wallet }, `contract: there is none at ${a.wallet}`],
  [{ rpc: undefined }, "rpc: expected http URLs, got undefined"],
  [{ rpc: "RPC_URL" }, 'rpc: expected http URLs, got "RPC_URL"'],
  [{ rpc: [] }, "rpc: expected at least one URL"],
  [{ memberUrls: { x: "8881" } }, 'memberUrls: expected http URLs, got "8881"'],
  [{}, 'memberUrls: expected a URL for a member outside dstack: "http://127.0.0.1:1"'],
])("openCluster with %j names the cause", async (given, message) => {
  const { url } = await startRpcEndpoint([{ ...a, endpoint: "http://127.0.0.1:1" }]);
  const options = { chainId: 1, contract, rpc: url, ...given } as RosterOptions;
  await expect(openCluster(options)).rejects.toMatchObject({
    name: "TypeError",
    message: expect.stringContaining(message),
  });
});
