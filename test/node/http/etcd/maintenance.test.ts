/** Comparing hashes, copying the store and moving the leader, as etcd's clients request it. */
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { memberId } from "../../../../node/src/consensus/state/ids.ts";
import type { MemberStatus } from "../../../../node/src/runtime/api/status.ts";
import { toEtcdId } from "../../../../node/src/runtime/report/etcdId.ts";
import { decodeStore } from "../../../../node/src/store/snapshot.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { status } from "../fixture.ts";
import { base64, client } from "./client.ts";

type Client = ReturnType<typeof client>;
const put = ({ ask }: Client, key: string, value: string) =>
  ask("etcdserverpb.KV/Put", { key: base64(key), value: base64(value) });
const fetchHash = async ({ ask }: Client, revision = 0) => {
  const { hash } = await ask("etcdserverpb.Maintenance/HashKV", { revision });
  return hash;
};

test("equal keys have equal hashes at every member, at old revisions as well", async () => {
  const [one, other] = [client(), client()];
  expect(await one.ask("etcdserverpb.Maintenance/Hash", {})).toHaveProperty("hash");
  const count = 1_500;
  for (const each of [one, other]) {
    for (let at = 0; at < count; at += 1) await put(each, `k${at}`, "1");
  }
  const hash = await fetchHash(one);
  expect(hash).toBeGreaterThan(0);
  expect(await fetchHash(other)).toBe(hash);
  await put(other, "k7", "2");
  expect(await fetchHash(other)).not.toBe(hash);
  expect(await fetchHash(other, count + 1)).toBe(hash);
  await expect(fetchHash(one, count + 2)).rejects.toThrow("future revision");
});

test("the hash of a revision is the same before and after compacting to it", async () => {
  const etcd = client();
  for (let at = 0; at < 6; at += 1) await put(etcd, `k${at % 2}`, String(at));
  for (const revision of [3, 5]) {
    const before = await etcd.ask("etcdserverpb.Maintenance/HashKV", { revision });
    await etcd.ask("etcdserverpb.KV/Compact", { revision });
    expect(await etcd.ask("etcdserverpb.Maintenance/HashKV", { revision })).toEqual(before);
  }
  expect(await etcd.ask("etcdserverpb.Maintenance/HashKV", {})).toMatchObject({
    compact_revision: "5",
    hash_revision: "7",
  });
  expect(await etcd.ask("etcdserverpb.Maintenance/HashKV", { revision: 6 })).toMatchObject({
    hash_revision: "6",
  });
});

test("a manually raised alarm blocks puts and new leases until all alarms are disarmed", async () => {
  const etcd = client();
  const alarm = (action: string, memberID = "0", alarm = "NOSPACE") =>
    etcd.ask("etcdserverpb.Maintenance/Alarm", { action, memberID, alarm });
  const raised = (...ids: readonly string[]) => ({
    alarms: ids.map((memberID) => ({ memberID, alarm: "NOSPACE" })),
  });
  await put(etcd, "k", "1");
  expect(await alarm("ACTIVATE", "7")).toMatchObject(raised("7"));
  for (const member of ["8", "8"]) await alarm("ACTIVATE", member);
  expect(await alarm("GET", "0", "NONE")).toMatchObject(raised("7", "8"));
  expect(await etcd.ask("etcdserverpb.Maintenance/Status", {})).toMatchObject({
    errors: ["NOSPACE"],
  });
  const success = [{ request_put: { key: base64("a") } }, { request_put: { key: base64("b") } }];
  const full = "database space exceeded";
  await expect(etcd.ask("etcdserverpb.KV/Txn", { success })).rejects.toThrow(full);
  await expect(etcd.ask("etcdserverpb.Lease/LeaseGrant", { TTL: 9 })).rejects.toThrow(full);
  expect(await etcd.ask("etcdserverpb.KV/DeleteRange", { key: base64("k") })).toMatchObject({
    deleted: "1",
  });
  expect(await alarm("DEACTIVATE", "9")).not.toHaveProperty("alarms");
  expect(await alarm("DEACTIVATE", "7")).toMatchObject(raised("7"));
  await expect(put(etcd, "k", "2")).rejects.toThrow(full);
  await alarm("DEACTIVATE", "8");
  await put(etcd, "k", "2");
  expect(await alarm("GET")).not.toHaveProperty("alarms");
  await expect(alarm("ACTIVATE", "7", "CORRUPT")).rejects.toThrow("expected NOSPACE");
});

test("a downgrade is validated as in etcd, and never starts", async () => {
  const { ask } = client();
  const downgrade = (action: string, version: string) =>
    ask("etcdserverpb.Maintenance/Downgrade", { action, version });
  for (const version of ["3.6", "3.6.0"]) {
    expect(await downgrade("VALIDATE", version)).toMatchObject({ version: "3.7" });
  }
  await expect(downgrade("VALIDATE", "3.3")).rejects.toThrow("invalid downgrade target version");
  await expect(downgrade("VALIDATE", "old")).rejects.toThrow("wrong downgrade target version");
  await expect(downgrade("ENABLE", "3.6")).rejects.toThrow("earlier release, one by one");
  await expect(downgrade("CANCEL", "")).rejects.toThrow("no inflight downgrade job");
});

test("a snapshot contains the store, and ends with its hash as etcdctl expects", async () => {
  const etcd = client();
  for (let at = 0; at < 200; at += 1) await put(etcd, `k${at}`, "x".repeat(1_000));
  const blobs: Buffer[] = [];
  const remainingBytes: number[] = [];
  const { signal } = new AbortController();
  await etcd.listen("etcdserverpb.Maintenance/Snapshot", {}, signal, (response) => {
    const { blob, remaining_bytes = "0" } = response as { blob: string; remaining_bytes?: string };
    expect(response).toMatchObject({ version: "3.7.0" });
    blobs.push(Buffer.from(blob, "base64"));
    return remainingBytes.push(Number(remaining_bytes)) > 0;
  });
  const file = Buffer.concat(blobs);
  expect(file.length % 512).toBe(32);
  const state = file.subarray(0, -32);
  expect(createHash("sha256").update(state).digest()).toEqual(file.subarray(-32));
  expect(remainingBytes[0]).toBe(state.length - (blobs[0]?.length ?? 0));
  const end = state.length - [...state].reverse().findIndex((byte) => byte !== 0);
  const stores = Array.from({ length: 4 }, (_, zeros) =>
    finish(decodeStore(state.subarray(0, end + zeros))),
  );
  expect(stores.find((store) => store !== null)?.data.newest.size).toBe(200);
});

test("Status reports the store's size", async () => {
  const etcd = client();
  await put(etcd, "k", "x".repeat(5_000));
  const { dbSize, dbSizeInUse } = await etcd.ask("etcdserverpb.Maintenance/Status", {});
  expect(Number(dbSize)).toBeGreaterThan(5_000);
  expect(Number(dbSize)).toBeLessThan(7_000);
  expect(dbSizeInUse).toBe(dbSize);
});

const [first, second, third] = ["11", "22", "33"].map((each) => memberId(`0x${each.repeat(20)}`));

test("MoveLeader at the leader transfers leadership to an eligible member", async () => {
  let leader = first;
  const members = () =>
    [
      { wallet: first, role: "leader" },
      { wallet: second, role: "follower" },
      { wallet: third, role: "recovering" },
    ] as MemberStatus[];
  const now = () => ({ ...status, leader: { ...status.leader, wallet: leader } }) as typeof status;
  const move = ({ ask }: Client, to = second) =>
    ask("etcdserverpb.Maintenance/MoveLeader", { targetID: String(toEtcdId(to ?? "0x0")) });
  const leading = client({
    members,
    status: now,
    async handOver(to) {
      leader = to;
    },
  });
  await expect(move(leading, third)).rejects.toThrow("bad leader transferee");
  await move(leading, first);
  expect(leader).toBe(first);
  await move(leading);
  expect(leader).toBe(second);
  const following = client({ members, status: () => ({ ...status, role: "follower" }) });
  await expect(move(following)).rejects.toThrow("not leader");
  expect(following.asked).toEqual([]);
});

test("with auth enabled, an anonymous client may not take a snapshot, hash, lock or move the leader", async () => {
  const etcd = client();
  await etcd.ask("etcdserverpb.Auth/UserAdd", { name: "root", password: "secret" });
  await etcd.ask("etcdserverpb.Auth/RoleAdd", { name: "root" });
  await etcd.ask("etcdserverpb.Auth/UserGrantRole", { user: "root", role: "root" });
  await etcd.ask("etcdserverpb.Auth/AuthEnable", {});
  const { signal } = new AbortController();
  const responses: object[] = [];
  const onResponse = (response: object) => responses.push(response) > 0;
  const streamed = ["etcdserverpb.Maintenance/Snapshot", "v3electionpb.Election/Observe"];
  for (const path of streamed) {
    await expect(etcd.listen(path, {}, signal, onResponse)).rejects.toThrow("user name is empty");
  }
  const methodNames = ["Alarm", "Downgrade", "Hash", "HashKV", "MoveLeader"];
  const paths = [
    ...methodNames.map((name) => `etcdserverpb.Maintenance/${name}`),
    "v3lockpb.Lock/Lock",
  ];
  for (const path of [...paths, "v3electionpb.Election/Leader"]) {
    await expect(etcd.ask(path, {})).rejects.toThrow("user name is empty");
  }
  expect(responses).toEqual([]);
});
