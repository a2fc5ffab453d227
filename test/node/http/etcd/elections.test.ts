/** Locks and elections, as etcd's clients see them, on a store of one member. */
import { expect, test } from "vitest";
import { base64, client, patience } from "./client.ts";

function createLockClient() {
  const { ask, listen } = client();
  const lease = async (ID: string) => ask("etcdserverpb.Lease/LeaseGrant", { ID, TTL: "100" });
  const lock = (owner: string, options?: { readonly signal: AbortSignal }) =>
    ask("v3lockpb.Lock/Lock", { name: base64("work"), lease: owner }, options);
  const keys = async () => {
    const all = { key: base64("\0"), range_end: base64("\0") };
    const { kvs = [] } = (await ask("etcdserverpb.KV/Range", all)) as { kvs?: { key: string }[] };
    return kvs.map(({ key }) => Buffer.from(key, "base64").toString());
  };
  return { ask, listen, lease, lock, keys };
}

test("a lock is granted in the order of the requests", async () => {
  const { ask, lease, lock, keys } = createLockClient();
  const order: string[] = [];
  for (const owner of ["10", "9", "8"]) await lease(owner);
  const first = await lock("10");
  expect(first).toMatchObject({ key: base64("work/a") });
  const others: Promise<unknown>[] = [];
  for (const owner of ["9", "8"]) {
    others.push(lock(owner).then(() => order.push(owner)));
    await expect.poll(keys, patience).toContain(`work/${owner}`);
  }
  expect(order).toEqual([]);
  await ask("v3lockpb.Lock/Unlock", first);
  await others[0];
  expect(order).toEqual(["9"]);
  await ask("etcdserverpb.Lease/LeaseRevoke", { ID: "9" });
  await others[1];
  expect(order).toEqual(["9", "8"]);
});

test("a lease that requests a lock twice holds it once", async () => {
  const { lease, lock, keys } = createLockClient();
  await lease("7");
  const { key } = await lock("7");
  expect(await lock("7")).toMatchObject({ key });
  expect(await keys()).toEqual(["work/7"]);
});

test("a client that disconnects while waiting for a lock leaves no key behind", async () => {
  const { lease, lock, keys } = createLockClient();
  for (const owner of ["7", "8"]) await lease(owner);
  await lock("7");
  const leaving = new AbortController();
  const waiting = lock("8", leaving);
  await expect.poll(keys, patience).toEqual(["work/7", "work/8"]);
  leaving.abort();
  await expect(waiting).rejects.toThrow("context deadline exceeded");
  await expect.poll(keys, patience).toEqual(["work/7"]);
});

test("a client whose lease ends while it waits does not get the lock", async () => {
  const { ask, lease, lock, keys } = createLockClient();
  for (const owner of ["7", "8"]) await lease(owner);
  await lock("7");
  const waiting = lock("8");
  await expect.poll(keys, patience).toContain("work/8");
  await Promise.all([
    expect(waiting).rejects.toThrow("mutex: session is expired"),
    ask("etcdserverpb.Lease/LeaseRevoke", { ID: "8" }),
  ]);
});

test("Observe reports the leader, its proclaimed values and the next leader", async () => {
  const { ask, listen, lease, keys } = createLockClient();
  const name = base64("head");
  const campaign = (owner: string, value: string) =>
    ask("v3electionpb.Election/Campaign", { name, lease: owner, value: base64(value) });
  for (const owner of ["7", "8"]) await lease(owner);
  const { leader } = await campaign("7", "one");
  const next = campaign("8", "other");
  await expect.poll(keys, patience).toEqual(["head/7", "head/8"]);

  const observed: string[] = [];
  const controller = new AbortController();
  void listen("v3electionpb.Election/Observe", { name }, controller.signal, (response) => {
    const { kv } = response as { kv: { value: string } };
    return observed.push(Buffer.from(kv.value, "base64").toString()) > 0;
  });
  await expect.poll(() => observed, patience).toEqual(["one"]);
  for (const value of ["two", "three"]) {
    await ask("v3electionpb.Election/Proclaim", { leader, value: base64(value) });
  }
  await ask("v3electionpb.Election/Resign", { leader });
  await next;
  await expect.poll(() => observed, patience).toEqual(["one", "two", "three", "other"]);
  await expect(ask("v3electionpb.Election/Proclaim", { leader })).rejects.toThrow(
    "election: not leader",
  );
  expect(await ask("v3electionpb.Election/Leader", { name })).toMatchObject({
    kv: { value: base64("other") },
  });
  await ask("etcdserverpb.Lease/LeaseRevoke", { ID: "8" });
  await expect(ask("v3electionpb.Election/Leader", { name })).rejects.toThrow("no leader");
  controller.abort();
});
