/** Clients see the cluster's own keys only if they request them explicitly. */
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { visibleIntervals } from "../../../../node/src/stateMachine/etcd/visibleKeys.ts";
import { isWithin, keyAfter, toBytes } from "../../../../node/src/store/bytes.ts";
import { base64, client, patience } from "./client.ts";

const clusterKeys = ["dstack-cluster/counter", "dstack-cluster/flags/flags/a"];
const clientKeys = ["a", "dstack-cluster", "dstack-cluster-2", "dstack-cluster0", "z"];
const toRange = (key: string, end: string) => ({ key: base64(key), range_end: base64(end) });
const all = toRange("\0", "\0");

type KeyValue = { readonly key: string };
const keyNames = (kvs: unknown) => ((kvs ?? []) as readonly KeyValue[]).map(({ key }) => atob(key));

async function createFilledStore() {
  const store = client();
  for (const key of [...clusterKeys, ...clientKeys]) {
    await store.ask("etcdserverpb.KV/Put", { key: base64(key), value: base64("1") });
  }
  const keysIn = async (range: object) => {
    const { kvs } = await store.ask("etcdserverpb.KV/Range", range);
    return keyNames(kvs);
  };
  return { ...store, keysIn };
}

test("a range over all keys neither lists nor counts the cluster's internal keys", async () => {
  const { ask, keysIn } = await createFilledStore();
  expect(await keysIn(all)).toEqual(clientKeys);
  expect(await keysIn({ ...all, sort_order: "DESCEND", limit: 3 })).toEqual(
    clientKeys.slice(2).reverse(),
  );
  expect(await ask("etcdserverpb.KV/Range", { ...all, count_only: true })).toMatchObject({
    count: String(clientKeys.length),
  });
});

test("a range that explicitly selects the cluster's internal keys returns them", async () => {
  const { keysIn } = await createFilledStore();
  expect(await keysIn({ key: base64("dstack-cluster/counter") })).toEqual(clusterKeys.slice(0, 1));
  expect(await keysIn(toRange("dstack-cluster/", "dstack-cluster0"))).toEqual(clusterKeys);
  expect(await keysIn(toRange("dstack-cluster/f", "\0"))).toEqual([
    clusterKeys[1],
    ...clientKeys.slice(3),
  ]);
  expect(await keysIn(toRange("b", "dstack-cluster/d"))).toEqual([
    ...clientKeys.slice(1, 3),
    clusterKeys[0],
  ]);
  expect(await keysIn(toRange("dstack-cluster", "dstack-clustes"))).toHaveLength(5);
  // The second page of that prefix.
  expect(await keysIn(toRange("dstack-cluster\0", "dstack-clustes"))).toHaveLength(4);
  expect(await keysIn(toRange("dstack-cluster", "\0"))).toEqual(clientKeys.slice(1));
});

test("deleting all keys deletes the clients' keys in one revision, and none of the cluster's internal keys", async () => {
  const { ask, keysIn } = await createFilledStore();
  const { prev_kvs, ...response } = await ask("etcdserverpb.KV/DeleteRange", {
    ...all,
    prev_kv: true,
  });
  expect(keyNames(prev_kvs)).toEqual(clientKeys);
  expect(response).toMatchObject({ deleted: "5", header: { revision: "9" } });
  expect(await keysIn(toRange("dstack-cluster/", "\0"))).toEqual(clusterKeys);
  const isEmpty = { ...all, target: "VERSION", result: "EQUAL", version: 0 };
  const success = [{ request_put: { key: base64("first") } }];
  expect(await ask("etcdserverpb.KV/Txn", { compare: [isEmpty], success })).toMatchObject({
    succeeded: true,
  });
});

test.each([
  { range: all, keys: clientKeys },
  { range: toRange("dstack-cluster/", "dstack-cluster0"), keys: clusterKeys },
])(
  "a watch receives only the keys that are visible in its range: $keys",
  async ({ range, keys }) => {
    const { listen } = await createFilledStore();
    const controller = new AbortController();
    onTestFinished(() => controller.abort());
    const received: string[] = [];
    const create_request = { ...range, start_revision: 1 };
    void listen("etcdserverpb.Watch/Watch", { create_request }, controller.signal, (response) => {
      const { events = [] } = response as {
        readonly events?: readonly { readonly kv: KeyValue }[];
      };
      received.push(...keyNames(events.map(({ kv }) => kv)));
      return true;
    });
    await expect.poll(() => received, patience).toEqual(keys);
  },
);

test("pagination hides no client key, and no later page shows the cluster's internal keys if the first page did not", async () => {
  const key = fc
    .tuple(
      fc.constantFrom("", "d", "dstack-cluster", "e"),
      fc.string({ unit: fc.constantFrom("\0", ".", "/", "0", "a"), maxLength: 2 }),
    )
    .map((parts) => toBytes(parts.join("")));
  await fc.assert(
    fc.property(key, fc.option(key), key, key, (from, to, last, probe) => {
      const isVisible = (start: typeof from, each: typeof from) =>
        visibleIntervals({ from: start, to }).some((part) => isWithin(each, part));
      if (!probe.startsWith("dstack-cluster/")) {
        expect(isVisible(from, probe)).toBe(isWithin(probe, { from, to }));
      }
      if (isVisible(from, last) && isVisible(keyAfter(last), probe))
        expect(isVisible(from, probe)).toBe(true);
    }),
    { seed: 1, numRuns: 5_000 },
  );
});
