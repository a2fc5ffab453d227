/** etcd's RangeStream: a range in chunks, at the client's pace. */
import { expect, test } from "vitest";
import { fromJson, toJson } from "../../../../node/src/http/etcd/json.ts";
import { namespaceCalls } from "../../../../node/src/http/etcd/namespace/calls.ts";
import { namespaceStreams } from "../../../../node/src/http/etcd/namespace/streams.ts";
import { rangeStream } from "../../../../node/src/http/etcd/rangeStream.ts";
import type { Reservation } from "../../../../node/src/http/etcd/streamTypes.ts";
import { rangeRequest, rangeResponse } from "../../../../node/src/stateMachine/etcd/schema.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { app, below, otherApp, prefix, put } from "../../../support/privateState.ts";
import { fixture } from "../fixture.ts";
import { base64, client, patience } from "./client.ts";

type Client = ReturnType<typeof client>;
type Chunk = { readonly kvs?: readonly { readonly key: string }[] };

const everything = { key: base64("\0"), range_end: base64("\0") };
/** Two such values fill a chunk. */
const longValue = "v".repeat(140_000);

async function createStore() {
  const contractRoles = (name: string) => ([app, otherApp].includes(name) ? ["private"] : []);
  const store = loneStore({ contractRoles });
  const etcd = client({ store });
  for (const key of ["a", "b", "c", "dstack-cluster/hidden", "e", "f"])
    await etcd.ask("etcdserverpb.KV/Put", put(key, longValue));
  return { store, etcd };
}

async function readChunks({ listen }: Client, request: object): Promise<readonly Chunk[]> {
  const chunks: Chunk[] = [];
  const { signal } = new AbortController();
  await listen("etcdserverpb.KV/RangeStream", request, signal, (response) => {
    return chunks.push((response as { readonly range_response: Chunk }).range_response) > 0;
  });
  return chunks;
}

const listKeys = (chunks: readonly Chunk[]) =>
  chunks.map(({ kvs = [] }) => kvs.map(({ key }) => atob(key)));

/** Opens a stream whose client lags after every chunk, and waits for the first one. */
async function openSlowly(
  store: ReturnType<typeof loneStore>,
  reservation?: Reservation,
  login: { caller?: string; token?: string } = {},
) {
  const chunks: Chunk[] = [];
  const ends: string[] = [];
  const controller = new AbortController();
  const { service } = fixture({ store });
  const handler = rangeStream(
    { service, signal: controller.signal, caller: null, address: "", ...login },
    {
      send({ range_response }) {
        chunks.push(toJson(rangeResponse, range_response ?? expect.unreachable()));
        return false;
      },
      end: (error) => ends.push(String(error ?? "OK")),
      ...(reservation && { reserve: () => reservation }),
    },
  );
  handler.receive(fromJson(rangeRequest, everything));
  await expect.poll(() => chunks.length + ends.length, patience).toBe(1);
  /** @returns how the stream ended */
  async function readRest(): Promise<string | undefined> {
    await expect.poll(() => (handler.drained() ?? ends).length, patience).toBe(1);
    return ends[0];
  }
  return { chunks, ends, readRest, disconnect: () => controller.abort() };
}

test.each([
  {},
  { limit: 3 },
  { limit: 5 },
  { limit: -1 },
  { revision: 4 },
  { keys_only: true, limit: 4, serializable: true },
  { count_only: true, limit: 1 },
  { sort_order: "ASCEND" },
  { key: base64("b"), range_end: "" },
  { key: base64("x") },
  { key: base64("dstack-cluster/") },
])(
  "the chunks add up to the response of Range, and only the last has totals: %j",
  async (options) => {
    const { etcd } = await createStore();
    const request = { ...everything, ...options };
    const chunks = await readChunks(etcd, request);
    const kvs = chunks.flatMap((chunk) => chunk.kvs ?? []);
    const expected = await etcd.ask("etcdserverpb.KV/Range", request);
    expect({ ...chunks.at(-1), kvs }).toEqual({ kvs: [], ...expected });
    for (const chunk of chunks.slice(0, -1)) expect(Object.keys(chunk)).toEqual(["kvs"]);
  },
);

test.each([
  [{ key: "" }, "key is not provided", 3],
  [{ sort_order: "DESCEND" }, "custom sort orders", 12],
  [{ sort_target: "MOD" }, "custom sort orders", 12],
  [{ min_mod_revision: 1 }, "revision filters", 12],
  [{ revision: 99 }, "future revision", 11],
])("a stream with %j is refused", async (options, text, code) => {
  const { etcd } = await createStore();
  await expect(readChunks(etcd, { ...everything, ...options })).rejects.toMatchObject({
    message: expect.stringContaining(text),
    code,
  });
});

test("a stream waits for its client, and shows no write that came after its start", async () => {
  const { store, etcd } = await createStore();
  const { chunks, readRest } = await openSlowly(store);
  await etcd.ask("etcdserverpb.KV/Put", put("cc", "new"));
  await etcd.ask("etcdserverpb.KV/DeleteRange", { key: base64("f") });
  expect(chunks).toHaveLength(1);
  expect(await readRest()).toBe("OK");
  expect(listKeys(chunks)).toEqual([["a", "b"], ["c", "e"], ["f"]]);
  expect(chunks.at(-1)).toMatchObject({ header: { revision: "7" }, count: "5" });
});

test("a stream fails once its revision is compacted", async () => {
  const { store, etcd } = await createStore();
  const { chunks, readRest } = await openSlowly(store);
  await etcd.ask("etcdserverpb.KV/Put", put("f", "new"));
  await etcd.ask("etcdserverpb.KV/Compact", { revision: 8 });
  expect(await readRest()).toContain("required revision has been compacted");
  expect(chunks).toHaveLength(1);
});

test("a stream fails once its caller may no longer read the keys", async () => {
  const { store, etcd } = await createStore();
  const { chunks, readRest } = await openSlowly(store);
  await etcd.ask("etcdserverpb.Auth/UserAdd", { name: "root", options: { no_password: true } });
  await etcd.ask("etcdserverpb.Auth/RoleAdd", { name: "root" });
  await etcd.ask("etcdserverpb.Auth/UserGrantRole", { user: "root", role: "root" });
  await etcd.ask("etcdserverpb.Auth/AuthEnable", {});
  expect(await readRest()).toContain("user name is empty");
  expect(chunks).toHaveLength(1);
});

test("a stream fails once its caller's password has changed", async () => {
  const { store, etcd } = await createStore();
  const root = { name: "root", password: "old" };
  await etcd.ask("etcdserverpb.Auth/UserAdd", root);
  await etcd.ask("etcdserverpb.Auth/UserGrantRole", { user: "root", role: "root" });
  await etcd.ask("etcdserverpb.Auth/AuthEnable", {});
  const { token } = (await etcd.ask("etcdserverpb.Auth/Authenticate", root)) as { token: string };
  const { chunks, readRest } = await openSlowly(store, undefined, { caller: "root", token });
  await etcd.ask(
    "etcdserverpb.Auth/UserChangePassword",
    { ...root, password: "new" },
    { caller: "root" },
  );
  expect(await readRest()).toContain("auth token has ended");
  expect(chunks).toHaveLength(1);
});

test("a chunk keeps its reserved memory until its client has read it or is gone", async () => {
  const { store } = await createStore();
  let releases = 0;
  const release = () => {
    releases += 1;
  };
  const { chunks, ends, disconnect } = await openSlowly(store, { ready: null, release });
  expect(releases).toBe(0);
  disconnect();
  await expect.poll(() => ends.length, patience).toBe(1);
  expect(releases).toBeGreaterThan(0);
  expect(chunks).toHaveLength(1);
});

test("a stream sends nothing for which it gets no memory", async () => {
  const { store } = await createStore();
  const ready = Promise.reject(new Error("no room"));
  ready.catch(() => undefined);
  const { chunks, ends } = await openSlowly(store, { ready, release: () => undefined });
  expect({ chunks, ends }).toEqual({ chunks: [], ends: ["Error: no room"] });
});

test("private keys are streamed only to their app, and in a namespace without the prefix", async () => {
  const { store, etcd } = await createStore();
  const api = { calls: namespaceCalls, streams: namespaceStreams };
  const program = client({ store }, app, "", api);
  for (const key of ["x", "y", "z"]) await program.ask("etcdserverpb.KV/Put", put(key, longValue));
  expect(listKeys(await readChunks(program, everything))).toEqual([["x", "y"], ["z"]]);
  expect(listKeys(await readChunks(client({ store }, otherApp, "", api), everything))).toEqual([
    [],
  ]);
  for (const outsider of [etcd, client({ store }, otherApp)])
    await expect(readChunks(outsider, below(prefix))).rejects.toThrow(/denied|user name is empty/);
  const internalKeys = listKeys(await readChunks(etcd, below("dstack-cluster/")));
  expect(internalKeys).toEqual([["dstack-cluster/hidden"]]);
});
