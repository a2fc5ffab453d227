/** Exports keys from one store to a file, and imports them into another. */

import { once } from "node:events";
import { readFile, stat, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { main } from "../../../scripts/store/main.ts";
import { host, start } from "../../node/http/wire.ts";
import { sharedFolder } from "../../support/folders.ts";
import { loneStore } from "../../support/loneStore.ts";

const directory = sharedFolder();

const base64 = (text: string) => Buffer.from(text, "latin1").toString("base64");

async function startStore() {
  const { server } = await start({ store: loneStore() });
  const url = `http://${host}:${server.port}`;
  const post = async (path: string, body: object) => {
    const response = await fetch(`${url}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(body),
    });
    return (await response.json()) as { kvs?: { key: string; value?: string }[] };
  };
  return {
    store: (...args: readonly string[]) => main([...args, "--url", url]),
    put: (key: string, value: string, lease = "0") =>
      post("kv/put", { key: base64(key), value: base64(value), lease }),
    lease: (ID: string) => post("lease/grant", { ID, TTL: "1000" }),
    async keys() {
      const { kvs = [] } = await post("kv/range", { key: base64("\0"), range_end: base64("\0") });
      return kvs.map(({ key, value = "" }) => [key, value]);
    },
  };
}

test("restore writes every key unchanged and once, and leased keys only with --leased", async () => {
  const [one, other] = [await startStore(), await startStore()];
  for (let at = 0; at < 140; at += 1) await one.put(`k${at}`, `${at}`.repeat(at % 7));
  await one.put("\0\xff", "\xff\0");
  for (const large of ["l1", "l2", "l3"]) await one.put(large, "x".repeat(700_000));
  await one.lease("7");
  await one.put("lock", "held", "7");
  const file = join(directory, "all.jsonl");
  expect(await one.store("save", file)).toMatchObject({ document: { keys: 145, revision: "146" } });
  expect((await stat(file)).mode & 0o777).toBe(0o600);
  await expect(one.store("save", file)).rejects.toThrow("expected a new file");

  const restored = { put: 144, there: 0, leftOut: 1, kept: [] };
  expect(await other.store("restore", file)).toMatchObject({ document: restored });
  expect(await other.keys()).toEqual((await one.keys()).filter(([key]) => key !== base64("lock")));
  const again = await other.store("restore", file, "--leased");
  expect(again).toMatchObject({ document: { put: 1, there: 144, leftOut: 0 } });
  expect(await other.keys()).toEqual(await one.keys());
});

test("restore writes nothing on a conflict, unless --keep or --overwrite is given", async () => {
  const [one, other] = [await startStore(), await startStore()];
  for (const key of ["a", "b/1", "b/2", "c"]) await one.put(key, "new");
  const file = join(directory, "prefix.jsonl");
  await one.store("save", file, "--prefix", "b/");
  await other.put("b/2", "old");
  await expect(other.store("restore", file)).rejects.toThrow('for example "b/2": nothing was put');
  expect(await other.keys()).toEqual([[base64("b/2"), base64("old")]]);
  const kept = await other.store("restore", file, "--keep");
  expect(kept).toMatchObject({ document: { put: 1, there: 0, kept: ['"b/2"'] } });
  const both = ["b/1", "b/2"].map(base64);
  expect(await other.keys()).toEqual([
    [both[0], base64("new")],
    [both[1], base64("old")],
  ]);
  await expect(other.store("restore", file, "--keep", "--overwrite")).rejects.toThrow("--keep");
  await other.store("restore", file, "--overwrite");
  expect(await other.keys()).toEqual(both.map((key) => [key, base64("new")]));
});

test("services' keys are skipped unless requested, and both commands report that", async () => {
  const [one, other] = [await startStore(), await startStore()];
  await one.put("a", "1");
  await one.put("dstack-cluster/counter", "7");
  await one.put("dstack-cluster/desks/desks/1", "{}");
  await one.put("dstack-cluster/desks/desks/2", "{}");
  const [file, own] = [join(directory, "others.jsonl"), join(directory, "own.jsonl")];
  const leftOut = { "dstack-cluster/counter": 1, "dstack-cluster/desks/": 2 };
  expect(await one.store("save", file)).toMatchObject({
    document: { keys: 1, serviceKeysLeftOut: leftOut },
    text: [
      `1 key of revision 5 is in ${file}, unencrypted`,
      "Users, roles, leases and private state are not saved. `dstack-cluster backup` saves everything.",
      "3 keys below dstack-cluster/, where services keep their data, were left out. " +
        "To save them, run this again with another file and:",
      "  --prefix dstack-cluster/counter  1 key",
      "  --prefix dstack-cluster/desks/   2 keys",
      "A cluster that has run a service restores only those of its tables that are declared with `guarded: false`.",
    ].join("\n"),
  });
  expect(await one.store("save", join(directory, "d.jsonl"), "--prefix", "dstack")).toMatchObject({
    document: { keys: 3 },
  });
  const prefix = ["--prefix", "dstack-cluster/desks/"];
  const saved = await one.store("save", own, ...prefix);
  expect(saved).toMatchObject({ document: { keys: 2, serviceKeysLeftOut: {} } });
  expect(saved.text).not.toContain("left out");
  expect(await other.store("restore", own)).toMatchObject({
    document: { put: 0, serviceKeysLeftOut: { "dstack-cluster/desks/": 2 } },
    text: [
      "0 keys were put",
      "2 keys below dstack-cluster/, where services keep their data, were left out. " +
        "To restore them, run this again with:",
      "  --prefix dstack-cluster/desks/  2 keys",
    ].join("\n"),
  });
  expect(await other.store("restore", own, ...prefix)).toMatchObject({ document: { put: 2 } });
});

test("a file that is truncated or is not a saved store is not restored", async () => {
  const one = await startStore();
  for (const key of ["a", "b", "c"]) await one.put(key, "1");
  const file = join(directory, "whole.jsonl");
  await one.store("save", file);
  const part = join(directory, "part.jsonl");
  const lines = (await readFile(file, "utf8")).trim().split("\n");
  await writeFile(part, lines.slice(0, -1).join("\n"));
  await expect(one.store("restore", part)).rejects.toThrow("is incomplete");
  await writeFile(part, lines.with(2, '{"key":"Yg==","value":"by hand!"}').join("\n"));
  await expect(one.store("restore", part)).rejects.toThrow("line 3: expected a key and a value");
  await writeFile(part, `\ufeff${lines.join("\r\n")}\r\n\r\n`);
  expect(await one.store("restore", part)).toMatchObject({ exitCode: 0 });
  await writeFile(part, '{"a":1}\n');
  await expect(one.store("restore", part)).rejects.toThrow("store save` wrote");
  await expect(one.store("restore", join(directory, "none"))).rejects.toThrow(
    "there is no such file",
  );
});

test.each([
  ["a gzipped save", gzipSync("{}"), /it is not UTF-8 text/],
  [
    "a snapshot of etcd",
    Buffer.from(`${"00".repeat(8)}04${"00".repeat(7)}edda0ced02`, "hex"),
    /a snapshot or encrypted; run `dstack-cluster restore FILE`/,
  ],
  [
    "this cluster's snapshot",
    Buffer.from(`02${"000000000001".repeat(3)}`, "hex"),
    /a snapshot or encrypted; run `dstack-cluster restore FILE`/,
  ],
])("restore refuses %s", async (name, bytes, advice) => {
  const file = join(directory, name);
  await writeFile(file, bytes);
  await expect((await startStore()).store("restore", file)).rejects.toThrow(advice);
});

test("save keeps the path of --url, and explains a compaction", async () => {
  const paths: (string | undefined)[] = [];
  const proxy = createServer((request, response) => {
    const isFirst = paths.push(request.url) === 1;
    const compacted = { error: "etcdserver: mvcc: required revision has been compacted" };
    response.writeHead(isFirst ? 200 : 400);
    response.end(JSON.stringify(isFirst ? { header: { revision: "5" } } : compacted));
  }).listen(0, host);
  onTestFinished(() => void proxy.close());
  await once(proxy, "listening");
  const url = `http://${host}:${(proxy.address() as AddressInfo).port}/cluster/`;
  const file = join(directory, "compacted.jsonl");
  await expect(main(["save", file, "--url", url])).rejects.toThrow(/was compacted.*run this again/);
  expect(paths).toEqual(["/cluster/v3/kv/range", "/cluster/v3/kv/range"]);
  await expect(stat(file)).rejects.toThrow("ENOENT");
});
