/** The cluster's own keys as clients meet them: only when they name them. */
import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { visibleIntervals } from "../../../../node/src/stateMachine/etcd/visibleKeys.ts";
import { isWithin, keyAfter, toBytes } from "../../../../node/src/store/bytes.ts";
import { base64, client, patience } from "./client.ts";

const own = ["dstack-cluster/counter", "dstack-cluster/flags/flags/a"];
const others = ["a", "dstack-cluster", "dstack-cluster-2", "dstack-cluster0", "z"];
const rangeOf = (key: string, end: string) => ({ key: base64(key), range_end: base64(end) });
const all = rangeOf("\0", "\0");

type Listed = { readonly key: string };
const namesOf = (kvs: unknown) => ((kvs ?? []) as readonly Listed[]).map(({ key }) => atob(key));

async function filled() {
  const store = client();
  for (const key of [...own, ...others]) {
    await store.ask("etcdserverpb.KV/Put", { key: base64(key), value: base64("1") });
  }
  const keysIn = async (range: object) => {
    const { kvs } = await store.ask("etcdserverpb.KV/Range", range);
    return namesOf(kvs);
  };
  return { ...store, keysIn };
}

test("a range of everything neither lists nor counts the cluster's keys", async () => {
  const { ask, keysIn } = await filled();
  expect(await keysIn(all)).toEqual(others);
  expect(await keysIn({ ...all, sort_order: "DESCEND", limit: 3 })).toEqual(
    others.slice(2).reverse(),
  );
  expect(await ask("etcdserverpb.KV/Range", { ...all, count_only: true })).toMatchObject({
    count: String(others.length),
  });
});

test("a range that names the cluster's keys returns them", async () => {
  const { keysIn } = await filled();
  expect(await keysIn({ key: base64("dstack-cluster/counter") })).toEqual(own.slice(0, 1));
  expect(await keysIn(rangeOf("dstack-cluster/", "dstack-cluster0"))).toEqual(own);
  expect(await keysIn(rangeOf("dstack-cluster/f", "\0"))).toEqual([own[1], ...others.slice(3)]);
  expect(await keysIn(rangeOf("b", "dstack-cluster/d"))).toEqual([...others.slice(1, 3), own[0]]);
  expect(await keysIn(rangeOf("dstack-cluster", "dstack-clustes"))).toHaveLength(5);
  // The second page of that prefix.
  expect(await keysIn(rangeOf("dstack-cluster\0", "dstack-clustes"))).toHaveLength(4);
  expect(await keysIn(rangeOf("dstack-cluster", "\0"))).toEqual(others.slice(1));
});

test("deleting everything deletes the clients' keys in one revision, and none of the cluster's", async () => {
  const { ask, keysIn } = await filled();
  const { prev_kvs, ...answer } = await ask("etcdserverpb.KV/DeleteRange", {
    ...all,
    prev_kv: true,
  });
  expect(namesOf(prev_kvs)).toEqual(others);
  expect(answer).toMatchObject({ deleted: "5", header: { revision: "9" } });
  expect(await keysIn(rangeOf("dstack-cluster/", "\0"))).toEqual(own);
  const isEmpty = { ...all, target: "VERSION", result: "EQUAL", version: 0 };
  const success = [{ request_put: { key: base64("first") } }];
  expect(await ask("etcdserverpb.KV/Txn", { compare: [isEmpty], success })).toMatchObject({
    succeeded: true,
  });
});

test.each([
  { range: all, keys: others },
  { range: rangeOf("dstack-cluster/", "dstack-cluster0"), keys: own },
])("a watch receives $keys", async ({ range, keys }) => {
  const { listen } = await filled();
  const over = new AbortController();
  onTestFinished(() => over.abort());
  const told: string[] = [];
  const create_request = { ...range, start_revision: 1 };
  void listen("etcdserverpb.Watch/Watch", { create_request }, over.signal, (answer) => {
    const { events = [] } = answer as { readonly events?: readonly { readonly kv: Listed }[] };
    told.push(...namesOf(events.map(({ kv }) => kv)));
    return true;
  });
  await expect.poll(() => told, patience).toEqual(keys);
});

test("no client's key is hidden, and no later page shows the cluster's keys if the first did not", () => {
  const key = fc
    .tuple(
      fc.constantFrom("", "d", "dstack-cluster", "e"),
      fc.string({ unit: fc.constantFrom("\0", ".", "/", "0", "a"), maxLength: 2 }),
    )
    .map((parts) => toBytes(parts.join("")));
  fc.assert(
    fc.property(key, fc.option(key), key, key, (from, to, last, probe) => {
      const shows = (start: typeof from, each: typeof from) =>
        visibleIntervals({ from: start, to }).some((part) => isWithin(each, part));
      if (!probe.startsWith("dstack-cluster/")) {
        expect(shows(from, probe)).toBe(isWithin(probe, { from, to }));
      }
      if (shows(from, last) && shows(keyAfter(last), probe)) expect(shows(from, probe)).toBe(true);
    }),
    { seed: 1, numRuns: 5_000 },
  );
});
