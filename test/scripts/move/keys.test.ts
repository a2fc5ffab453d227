/** The keys of services in a move. test/cluster/optional/move.test.ts has the whole command. */
import { hash } from "node:crypto";
import { expect, test } from "vitest";
import { services } from "../../../node/src/services/registry.ts";
import { prefixInterval, toBytes } from "../../../node/src/store/bytes.ts";
import {
  copyKeys,
  decodeKey,
  findAffectedKeys,
  findLosses,
  readCarried,
} from "../../../scripts/move/keys.ts";
import { type Etcd, openEtcd } from "../../../scripts/store/etcd.ts";
import { host, start } from "../../node/http/wire.ts";
import { loneStore } from "../../support/loneStore.ts";

async function storeWith(keys: readonly string[], guarded: readonly string[] = []): Promise<Etcd> {
  const options = {
    rootPassword: null,
    guarded: guarded.map((key) => prefixInterval(toBytes(key))),
  };
  const { server } = await start({ store: loneStore(options) });
  const etcd = await openEtcd({ url: `http://${host}:${server.port}`, user: null, pin: null });
  for (const key of keys) await etcd.request("kv/put", { key: btoa(key), value: btoa("1") });
  return etcd;
}

test("a service's tables are copied, unless they are bound to the old contract", async () => {
  const copied = ["jobs/1", "dstack-cluster/counter", "dstack-cluster/desks/rooms/a"];
  const bound = [
    "dstack-cluster/move",
    "dstack-cluster/nonces/0x1",
    ...services
      .filter(({ name }) => !["counter", "flags"].includes(name))
      .map(({ name }) => `dstack-cluster/${name}/wallet`),
  ];
  const [old, next] = [await storeWith([...copied, ...bound]), await storeWith(["stale"])];

  const [source, present] = [await readCarried(old), await readCarried(next)];
  expect(await copyKeys(next, { etcd: old, keys: source }, present.carried)).toBeNull();
  const after = await readCarried(next);
  expect(after.carried.map(decodeKey)).toEqual(copied);
  expect([...after.services]).toEqual([]);
  for (const etcd of [old, next]) etcd.close();
});

test("a guarded table stops the copy before any key of a client is changed", async () => {
  const bills = "dstack-cluster/desks/bills";
  const [old, next] = [await storeWith(["a", `${bills}/1`]), await storeWith(["b"], [`${bills}/`])];
  const [source, present] = [await readCarried(old), await readCarried(next)];
  expect(await copyKeys(next, { etcd: old, keys: source }, present.carried)).toBe(bills);
  expect((await readCarried(next)).carried.map(decodeKey)).toEqual(["b"]);
  for (const etcd of [old, next]) etcd.close();
});

test("move overwrites a leased key in the target cluster, reports it as replaced, and detaches its lease", async () => {
  const [old, next] = [await storeWith(["a"]), await storeWith([])];
  await next.request("lease/grant", { ID: "7", TTL: "3600" });
  for (const key of ["a", "lock"]) {
    await next.request("kv/put", { key: btoa(key), value: btoa("1"), lease: "7" });
  }

  const source = await readCarried(old);
  const present = findAffectedKeys(await readCarried(next), source);
  expect(findLosses(present, source.carried)).toEqual({ deleted: [], replaced: ["a"] });
  await copyKeys(next, { etcd: old, keys: source }, present);
  const { carried, leased } = await readCarried(next);
  expect([carried.map(decodeKey), leased.map(decodeKey)]).toEqual([["a"], ["lock"]]);
  for (const etcd of [old, next]) etcd.close();
});

test("clients' values are not kept in memory, and are copied at the revision that was read", async () => {
  const [old, next] = [await storeWith(["a"]), await storeWith([])];
  const source = await readCarried(old);
  expect(source.carried).toMatchObject([{ value: null }]);
  await old.request("kv/put", { key: btoa("a"), value: btoa("later") });
  await copyKeys(next, { etcd: old, keys: source }, []);
  const copied = await readCarried(next);
  expect(copied.carried).toEqual(source.carried);
  expect(copied.hash.digest("hex")).toBe(hash("sha256", `${btoa("a")} ${btoa("1")}\n`));
  for (const etcd of [old, next]) etcd.close();
});
