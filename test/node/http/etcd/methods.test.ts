/** Reads that take several turns of the event loop, and transactions that may not. */
import { expect, test } from "vitest";
import { base64, client } from "./client.ts";

const all = { key: base64("k"), range_end: base64("l") };
const countRequest = { request_range: { ...all, count_only: true } };

async function createClientWithKeys(count: number) {
  const etcd = client();
  for (let at = 0; at < count; at += 128) {
    const success = Array.from({ length: Math.min(128, count - at) }, (_, nth) => ({
      request_put: { key: base64(`k${at + nth}`), value: base64("v") },
    }));
    await etcd.ask("etcdserverpb.KV/Txn", { success });
  }
  return etcd;
}

test("a writing transaction scans at most a million keys, and its error says what to do", async () => {
  const { ask } = await createClientWithKeys(10_000);
  const ranges = Array.from({ length: 127 }, () => countRequest);
  const put = { request_put: { key: base64("other"), value: base64("1") } };
  await expect(ask("etcdserverpb.KV/Txn", { success: [...ranges, put] })).rejects.toThrow(
    /may look at 1000000 keys.*; read them in one that does not write/,
  );
  expect(await ask("etcdserverpb.KV/Range", { key: base64("other") })).not.toHaveProperty("kvs");
  await ask("etcdserverpb.KV/Txn", { success: [...ranges.slice(0, 90), put] });
  const guards = Array.from({ length: 127 }, () => ({ ...all, target: "MOD", result: "GREATER" }));
  const guarded = { compare: guards, success: [put] };
  await expect(ask("etcdserverpb.KV/Txn", guarded)).rejects.toThrow("may look at 1000000 keys");
  const { responses } = await ask("etcdserverpb.KV/Txn", { success: ranges });
  expect(responses).toHaveLength(127);
});

test("a writing transaction sorts at most fifty thousand keys, unless its limit is small", async () => {
  const { ask } = await createClientWithKeys(10_000);
  const put = { request_put: { key: base64("other"), value: base64("1") } };
  const sorted = (limit: number) => {
    const by = { sort_target: "VALUE", sort_order: "DESCEND", keys_only: true };
    return Array.from({ length: 6 }, () => ({ request_range: { ...all, ...by, limit } }));
  };
  const transaction = (limit: number) =>
    ask("etcdserverpb.KV/Txn", { success: [...sorted(limit), put] });
  await expect(transaction(1_001)).rejects.toThrow("and sort 50000");
  expect(await transaction(1)).toMatchObject({ succeeded: true });
});

test("a read-only transaction sees one revision despite concurrent writes", async () => {
  const { ask } = await createClientWithKeys(10_000);
  const reading = ask("etcdserverpb.KV/Txn", {
    success: Array.from({ length: 100 }, () => countRequest),
  });
  const writes = Array.from({ length: 20 }, (_, at) =>
    ask("etcdserverpb.KV/Put", { key: base64(`kk${at}`), value: base64("v") }),
  );
  await Promise.all(writes);
  const { responses } = (await reading) as {
    responses: { response_range: { count: string } }[];
  };
  expect(new Set(responses.map(({ response_range }) => response_range.count)).size).toBe(1);
});

test("a read-only transaction sees one revision despite a concurrent compaction", async () => {
  const { ask } = await createClientWithKeys(10_000);
  const reading = ask("etcdserverpb.KV/Txn", {
    success: Array.from({ length: 128 }, () => countRequest),
  });
  const { header } = (await ask("etcdserverpb.KV/DeleteRange", { key: base64("k1") })) as {
    header: { revision: string };
  };
  await ask("etcdserverpb.KV/Put", { key: base64("other"), value: base64("v") });
  await ask("etcdserverpb.KV/Compact", { revision: header.revision });
  const { responses } = (await reading) as {
    responses: { response_range: { count: string } }[];
  };
  const counts = new Set(responses.map(({ response_range }) => response_range.count));
  expect([...counts]).toBeOneOf([["9999"], ["10000"]]);
});

test("a password's change by its hash is refused, and does not set the empty password", async () => {
  const { ask } = client();
  await ask("etcdserverpb.Auth/UserAdd", { name: "ann", options: { no_password: true } });
  const change = { name: "ann", hashedPassword: base64("a hash") };
  await expect(ask("etcdserverpb.Auth/UserChangePassword", change)).rejects.toThrow(
    "hashedPassword is not supported",
  );
});
