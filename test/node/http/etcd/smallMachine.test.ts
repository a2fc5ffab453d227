/** A server in a container of 1 GiB has half of each budget. */
import { connect } from "node:http2";
import { expect, onTestFinished, test, vi } from "vitest";
import type { StoreAccess } from "../../../../node/src/runtime/api/storeAccess.ts";

vi.spyOn(process, "constrainedMemory").mockReturnValue(2 ** 30);
vi.resetModules();
const { frameMessage, incompleteMessages, openRequests } = await import(
  "../../../../node/src/http/etcd/messages.ts"
);
const { createCommandBudget } = await import("../../../../node/src/runtime/calls/commandBudget.ts");
const { fromJson } = await import("../../../../node/src/http/etcd/json.ts");
const { calls } = await import("../../../../node/src/http/etcd/api.ts");
const { encode } = await import("../../../../node/src/stateMachine/etcd/wire.ts");
const { loneStore } = await import("../../../support/loneStore.ts");
const { holdTimeouts } = await import("../../../support/timeouts.ts");
const { host, start } = await import("../wire.ts");

const mebibyte = 2 ** 20;
const createPut = (key: string, bytes: number) => ({
  key: btoa(key),
  value: btoa("v".repeat(bytes)),
});

async function serve(store: StoreAccess) {
  const url = `http://${host}:${(await start({ store })).server.port}`;
  const session = connect(url);
  onTestFinished(() => void session.destroy());

  async function post(name: string, json: object): Promise<number> {
    const body = JSON.stringify(json);
    const response = await fetch(`${url}/v3/kv/${name.toLowerCase()}`, { method: "POST", body });
    await response.arrayBuffer();
    return response.status;
  }

  function callGrpc(name: string, json: object): Promise<number> {
    const path = `etcdserverpb.KV/${name}`;
    const { request } = calls[path] ?? expect.unreachable();
    const headers = { ":method": "POST", ":path": `/${path}`, "content-type": "application/grpc" };
    const stream = session.request(headers).resume();
    stream.end(frameMessage(encode(request, fromJson(request, json))));
    return new Promise((resolve) => {
      stream.on("trailers", (trailers) => resolve(Number(trailers["grpc-status"])));
      stream.on("close", () => resolve(-1));
    });
  }

  return { post, callGrpc };
}

function occupy(backlog: typeof openRequests, bytes: number) {
  const others = { address: host, bytes, disconnect: vi.fn() };
  backlog.track(others, others);
  onTestFinished(() => backlog.release(others));
  return others;
}

test("requests that are being received have 32 MiB", async () => {
  const { post } = await serve(loneStore());
  const { disconnect } = occupy(incompleteMessages, 32 * mebibyte - 300_000);
  await post("Put", createPut("k", 200_000));
  expect(disconnect).not.toHaveBeenCalled();
  await post("Put", createPut("k", 400_000));
  expect(disconnect).toHaveBeenCalled();
});

test("open requests have 64 MiB, in which JSON counts for more, and small requests find room", async () => {
  const { post, callGrpc } = await serve(loneStore());
  occupy(openRequests, 62 * mebibyte - 150_000);
  expect(await post("Put", createPut("k", 100_000))).toBe(429);
  expect(await callGrpc("Put", createPut("k", 100_000))).toBe(0);
  occupy(openRequests, 150_000);
  expect(await post("Put", createPut("k", 10_000))).toBe(200);
});

test("large commands leave room for a keep-alive", () => {
  const budget = createCommandBudget();
  for (let count = 0; count < 47; count += 1) budget.reserve(mebibyte);
  expect(() => budget.reserve(mebibyte)).toThrow("fill their memory");
  expect(() => budget.reserve(30)).not.toThrow();
});

const previous = { key: btoa("large"), prev_kv: true };
const read = { request_range: { key: btoa("l"), range_end: btoa("m") } };

test.each([
  ["Put", "callGrpc", previous],
  ["DeleteRange", "post", previous],
  ["Txn", "callGrpc", { success: [{ request_put: previous }] }],
  ["Txn", "post", { failure: [{ request_txn: { success: [read] } }] }],
] as const)(
  "%s by %s waits while large responses take 24 MiB, and small calls pass",
  async (name, transport, request) => {
    const store = loneStore();
    let gate: Promise<void> | null = null;
    const counts = { estimated: 0, started: 0 };
    function pass(): Promise<void> | null {
      if (gate !== null) counts.started += 1;
      return gate;
    }
    const client = await serve({
      ...store,
      async executeRequest(...args) {
        await pass();
        return store.executeRequest(...args);
      },
      async read(consistency, readStore) {
        if (consistency === "linearizable") await pass();
        const result = await store.read(consistency, readStore);
        if (Object.hasOwn(Object(result), "bytes")) counts.estimated += 1;
        return result;
      },
    });
    holdTimeouts();
    await client.post("Put", createPut("large", 1_400_000));
    const opened = Promise.withResolvers<void>();
    gate = opened.promise;
    const burst = Array.from({ length: 20 }, () => client[transport](name, request));
    while (counts.estimated < 20 && counts.started < 20) await new Promise(setImmediate);
    expect(counts.started).toBe(17);
    gate = null;
    expect(await client.post("Put", { ...createPut("small", 10), prev_kv: true })).toBe(200);
    opened.resolve();
    expect(new Set(await Promise.all(burst))).toEqual(new Set([transport === "post" ? 200 : 0]));
  },
);
