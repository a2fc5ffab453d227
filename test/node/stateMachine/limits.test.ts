/** Requests that are too large for one entry, on a store with one member. */
import { expect, test } from "vitest";
import { entryBytesMax } from "../../../node/src/stateMachine/limits.ts";
import { defaultLimits } from "../../../node/src/transport/limits.ts";
import { loneStore } from "../../support/loneStore.ts";
import { base64, client } from "../http/etcd/client.ts";

const mebibyte = 1_024 * 1_024;
const put = (key: string, value?: string) => ({
  request_put: { key: base64(key), ...(value === undefined ? { ignore_value: true } : { value }) },
});

test("a small command that would write too much at once writes nothing", async () => {
  const { ask } = client();
  const names = Array.from({ length: 8 }, (_, at) => `k${at}`);
  const value = base64("x".repeat(mebibyte));
  for (const name of names) {
    await ask("etcdserverpb.KV/Put", { key: base64(name), value });
  }
  const again = { success: [put("other", base64("1")), ...names.map((name) => put(name))] };
  await expect(ask("etcdserverpb.KV/Txn", again)).rejects.toThrow("request is too large");
  expect(await ask("etcdserverpb.KV/Range", { key: base64("other") })).not.toHaveProperty("kvs");
  const all = { key: base64("k"), range_end: base64("l"), prev_kv: true };
  await expect(ask("etcdserverpb.KV/DeleteRange", all)).rejects.toThrow(
    "the answer is too large: expected at most 7 MiB of deleted keys and values; delete fewer",
  );
  expect(await ask("etcdserverpb.KV/Range", { ...all, count_only: true })).toMatchObject({
    count: "8",
  });
});

test("a transaction that reads one large key over and over is refused", async () => {
  const { ask } = client();
  const key = base64("k");
  await ask("etcdserverpb.KV/Put", { key, value: base64("x".repeat(mebibyte)) });
  const reading = (times: number) => ({ success: Array(times).fill({ request_range: { key } }) });
  expect(await ask("etcdserverpb.KV/Txn", reading(6))).toMatchObject({ succeeded: true });
  const refusal = "the answer is too large: expected at most 7 MiB; read by range requests";
  await expect(ask("etcdserverpb.KV/Txn", reading(7))).rejects.toThrow(refusal);
  const { success } = reading(7);
  const writing = { success: [...success, put("other", base64("1"))] };
  await expect(ask("etcdserverpb.KV/Txn", writing)).rejects.toThrow(refusal);
  expect(await ask("etcdserverpb.KV/Range", { key: base64("other") })).not.toHaveProperty("kvs");
});

test("a request is limited to 1.5 MiB", async () => {
  const { ask } = client();
  const makePut = (bytes: number) => ({ key: base64("k"), value: base64("x".repeat(bytes)) });
  await ask("etcdserverpb.KV/Put", makePut(1.5 * mebibyte - 100));
  await expect(ask("etcdserverpb.KV/Put", makePut(1.5 * mebibyte))).rejects.toThrow(
    "etcdserver: request is too large",
  );
});

test("a full store compacts old revisions first, then accepts deletions but no puts", async () => {
  const { ask } = client({ store: loneStore({ quotaBytes: mebibyte }) });
  const put = (at: number) =>
    ask("etcdserverpb.KV/Put", { key: base64(`k${at}`), value: base64("x".repeat(20_000)) });
  const alarms = () => ask("etcdserverpb.Maintenance/Alarm", {});
  for (let at = 0; at < 300; at += 1) await put(at % 3);
  expect(await alarms()).not.toHaveProperty("alarms");
  const full = (async () => {
    for (let at = 0; at < 60; at += 1) await put(at);
  })();
  await expect(full).rejects.toThrow("etcdserver: mvcc: database space exceeded");
  expect(await alarms()).toMatchObject({ alarms: [{ alarm: "NOSPACE" }] });
  await ask("etcdserverpb.KV/DeleteRange", { key: base64("k1"), range_end: base64("k4") });
  await put(1);
  expect(await alarms()).not.toHaveProperty("alarms");
});

test("a store that is full of keys with empty values accepts writes again once they are deleted", async () => {
  const store = loneStore({ quotaBytes: 100_000 });
  const emptyBytes = store.size().liveBytes;
  const { ask } = client({ store });
  const put = (key: string) => ask("etcdserverpb.KV/Put", { key: base64(key) });
  const full = (async () => {
    for (let at = 0; at < 1_000; at += 1) await put(`k${at}`);
  })();
  await expect(full).rejects.toThrow("database space exceeded");
  await ask("etcdserverpb.KV/DeleteRange", { key: base64("k"), range_end: base64("l") });
  expect(store.size().liveBytes).toBe(emptyBytes);
  for (let count = 0; count < 20; count += 1) await put("again");
  expect(store.size().totalBytes).toBeLessThan(100_000);
});

test("the largest entry fits into a frame between members", () => {
  expect(defaultLimits.frameBytesMax).toBeGreaterThan(entryBytesMax + 65_536);
});

test("a lease with very many keys is revoked in batches, together with all of its keys", async () => {
  const { ask } = client();
  await ask("etcdserverpb.Lease/LeaseGrant", { ID: "7", TTL: "100" });
  const name = (at: number) => base64(`${at}${"k".repeat(10_000)}`);
  for (let at = 0; at < 100; at += 1) {
    await ask("etcdserverpb.KV/Put", { key: name(at), lease: "7" });
  }
  const count = async () => {
    const all = { key: base64("\0"), range_end: base64("\0"), count_only: true };
    const { count: left = "0" } = (await ask("etcdserverpb.KV/Range", all)) as { count?: string };
    return Number(left);
  };
  // The puts took 100 revisions, and the deletions two.
  const revoked = await ask("etcdserverpb.Lease/LeaseRevoke", { ID: "7" });
  expect(revoked).toMatchObject({ header: { revision: "103" } });
  expect(await count()).toBe(0);
  await expect(ask("etcdserverpb.Lease/LeaseRevoke", { ID: "7" })).rejects.toThrow("not found");
});
