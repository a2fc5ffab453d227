import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { openPartOf } from "../../../../node/src/consensus/state/entry.ts";
import { term } from "../../../../node/src/consensus/state/ids.ts";
import { describePayload } from "../../../../node/src/runtime/calls/describe.ts";
import {
  encodeRaiseVersion,
  newestVersion,
} from "../../../../node/src/stateMachine/clusterVersion.ts";
import { canEnablePrivateState } from "../../../../node/src/stateMachine/private/enable.ts";
import { createStateMachine } from "../../../../node/src/stateMachine/stateMachine.ts";
import { noBytes, toBytes } from "../../../../node/src/store/bytes.ts";
import { recordsAt } from "../../../../node/src/store/snapshot.ts";
import { createKeyListHasher, stateHashFromProof } from "../../../../node/src/store/stateHash.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import { decodeWrites, encodeWrites, hashValue } from "../../../../node/src/store/writes.ts";
import type { BackupCluster } from "../../../support/backupCluster.ts";
import {
  app,
  appOwner,
  below,
  callVault,
  createPrivateCluster,
  listPrivate,
  mark,
  otherApp,
  otherCode,
  owner,
  plantMarks,
  prefix,
  put,
  upgradedApp,
} from "../../../support/privateState.ts";
import { storeOptions } from "../../../support/storeCommands.ts";
import { base64 } from "../../http/etcd/client.ts";

const { sha256 } = storeOptions;
const secretKey = `${prefix}${mark}-name`;
const denied = /permission denied/;

/** Root gives everything that it can give to the app's other code. */
async function enablePermissions({ ask }: BackupCluster): Promise<void> {
  for (const name of ["root", otherCode]) {
    await ask("auth/user/add", { name, options: { no_password: true } });
    await ask("auth/user/grant", { user: name, role: "root" });
  }
  await ask("auth/role/add", { name: "private" });
  await ask("auth/role/grant", {
    name: "private",
    perm: { permType: "READWRITE", ...below(prefix) },
  });
  await ask("auth/user/grant", { user: otherCode, role: "private" });
  await ask("auth/enable", {});
}

describe.each([
  { name: "anybody while permissions are off", caller: null, hasPermissions: false },
  { name: "root", caller: "root", hasPermissions: true },
  { name: "the contract's owner", caller: owner, hasPermissions: true },
  { name: "another app", caller: otherApp, hasPermissions: true },
  { name: "code to which root granted the role", caller: otherCode, hasPermissions: true },
])("$name", ({ caller, hasPermissions }) => {
  async function prepare(): Promise<BackupCluster> {
    const cluster = createPrivateCluster();
    if (hasPermissions) await enablePermissions(cluster);
    await plantMarks(cluster);
    return cluster;
  }

  test("is denied every call that names a private key or an app's lease", async () => {
    const cluster = await prepare();
    const before = listPrivate(cluster);
    const key = base64(secretKey);
    const calls: readonly (readonly [string, object])[] = [
      ["kv/range", { key }],
      ["kv/range", { ...below("dstack-cluster/.private/"), count_only: true }],
      ["kv/range", below("dstack-cluster/.private/tables/vault/")],
      ["kv/put", put(secretKey, "x")],
      ["kv/put", put("dstack-cluster/.private/tables/vault/items/new", '"x"')],
      ["kv/deleterange", { key }],
      ["kv/txn", { compare: [{ key, target: "VALUE", value: base64("guess") }] }],
      ["kv/txn", { failure: [{ request_txn: { success: [{ request_range: { key } }] } }] }],
      ["kv/put", put("mine", "x", "7")],
      ["lease/revoke", { ID: "7" }],
      ["lease/timetolive", { ID: "7", keys: true }],
      ["lock/lock", { name: base64(`${prefix}lock`) }],
      ["lock/unlock", { key }],
      ["election/leader", { name: base64(prefix.slice(0, -1)) }],
      ["election/leader", { name: base64("dstack-cluster") }],
    ];
    for (const [path, body] of calls)
      await expect(cluster.ask(path, body, caller), path).rejects.toThrow(denied);
    expect(listPrivate(cluster)).toEqual(before);
  });

  test("neither reads nor deletes a private key with any range", async () => {
    const cluster = await prepare();
    const before = listPrivate(cluster);
    const bound = fc
      .tuple(
        fc.constantFrom(secretKey, "dstack-cluster/.private0"),
        fc.nat(90),
        fc.constantFrom("", "\0", "~"),
      )
      .map(([key, length, end]) => base64(key.slice(0, length) + end));
    const property = fc.property(bound, bound, async (key, range_end) => {
      for (const path of ["kv/range", "kv/deleterange"]) {
        const body = { key, range_end, ...(path === "kv/deleterange" && { prev_kv: true }) };
        const response = await cluster.ask(path, body, caller).catch(() => ({}));
        const {
          kvs = [],
          prev_kvs = [],
          count = 0,
        } = response as Record<string, { key: string }[]>;
        expect([...kvs, ...prev_kvs].map((kv) => atob(kv.key)).join()).not.toContain(".private");
        expect(Number(count)).toBe(kvs.length);
      }
    });
    await fc.assert(property, { numRuns: 150 });
    expect(listPrivate(cluster)).toEqual(before);
  });
});

test("an app keeps its keys and leases across its compose hashes, and reaches no further", async () => {
  const cluster = createPrivateCluster();
  await plantMarks(cluster);
  expect(await cluster.ask("kv/range", below(prefix), upgradedApp)).toMatchObject({ count: "2" });
  const beyond = { key: base64(prefix), range_end: base64("\0") };
  await expect(cluster.ask("kv/range", beyond, app)).rejects.toThrow(denied);
  await cluster.ask("lease/revoke", { ID: "7" }, upgradedApp);
  expect(await cluster.ask("kv/range", below(prefix), app)).toMatchObject({ count: "1" });
  // The id is free again, and the next lease has no owner.
  await cluster.ask("lease/grant", { ID: "7", TTL: "30" });
  await expect(cluster.ask("kv/put", put(secretKey, "x", "7"), app)).rejects.toThrow("its own app");
  await cluster.ask("lease/revoke", { ID: "7" });
});

test("nobody can grant the id that the members chose for an app's lease, even after it has expired", async () => {
  const cluster = createPrivateCluster();
  const { ID } = await cluster.ask("lease/grant", { TTL: "2" }, app);
  await cluster.pass(5);
  expect(await cluster.ask("lease/timetolive", { ID }, app)).toMatchObject({ TTL: "-1" });
  await expect(cluster.ask("lease/grant", { ID, TTL: "60" }, owner)).rejects.toThrow("reserved");
});

test("a password that root sets for a wallet is not accepted by a service with private tables", async () => {
  const cluster = createPrivateCluster({ rootPassword: "" });
  const signIn = async (name: string) => {
    await cluster.ask("auth/user/add", { name, password: "set by root" }, owner);
    const { token } = await cluster.ask("auth/authenticate", { name, password: "set by root" });
    return String(token);
  };
  const call = (token: string) =>
    cluster.connect(token).call("/items/a", { method: "PUT", body: "1" as never });
  await expect(call(await signIn(`0x${"Ab".repeat(20)}`))).rejects.toThrow("cannot use a password");
  expect(await call(await signIn("anna"))).toEqual({ stored: "1" });
});

test("the log shows no private name, value, idempotency key or author, not even when a lease expires", async () => {
  const cluster = createPrivateCluster();
  await enablePermissions(cluster);
  const start = cluster.log.length;
  await plantMarks(cluster);
  await cluster.pass(35);
  expect(listPrivate(cluster)).toHaveLength(2);
  const entries = cluster.log.slice(start);
  const shown = entries.map(({ payload }) => JSON.stringify(describePayload(payload, () => true)));
  const open = entries.map(({ payload }) => Buffer.from(openPartOf(payload)).toString("latin1"));
  for (const text of [mark, ".private", app])
    expect([...shown, ...open].join()).not.toContain(text);
  expect(shown.join()).toContain("dstack-cluster/vault/counts/items");
});

test("the first entry with private writes can be read", () => {
  expect(
    decodeWrites(readFileSync("test/node/released/backup-2/private.entry"), sha256),
  ).toMatchObject([
    { kind: "put", space: "data", key: `${prefix}a`, value: "1" },
    { kind: "author", value: app },
  ]);
});

test("a request to a service with private tables is executed once for its idempotency key", () => {
  const cluster = createPrivateCluster();
  const request = { id: "a", body: "1", idempotencyKey: "once" };
  const first = callVault(cluster, "PUT /items/:id", request);
  expect(callVault(cluster, "PUT /items/:id", request)).toEqual(first);
  expect(listPrivate(cluster)).toMatchObject([{ version: 1 }]);
  expect(() => callVault(cluster, "PUT /items/:id", { ...request, body: "2" })).toThrow();
});

test("a service with private tables fails without its message, and its other tables are guarded", async () => {
  const cluster = createPrivateCluster();
  await plantMarks(cluster);
  expect(() => callVault(cluster, "POST /items/:id/fail", { id: `${mark}-id` })).toThrow(
    expect.objectContaining({
      fault: {
        code: "command.failed",
        reason: "service/vault: the message is withheld, because the service has private tables",
      },
    }),
  );
  const steering = put("dstack-cluster/vault/counts/items", "9");
  await expect(cluster.ask("kv/put", steering)).rejects.toThrow("its service alone");
});

test("a snapshot and the checksum of the keys do not depend on private keys", async () => {
  const cluster = createPrivateCluster();
  await plantMarks(cluster);
  const { hash } = await cluster.ask("maintenance/hashkv", {});
  await cluster.ask("kv/put", put(secretKey, `${mark}-other`), app);
  expect(await cluster.ask("maintenance/hashkv", {})).toMatchObject({ hash });
  const listed = finish(cluster.leader.listClientData()).lists.flat();
  expect(listed.map(({ key, value }) => key + value).join()).not.toContain(mark);
  expect(listed.map(({ key }) => key)).toContain("public");
});

test("the state's hash does not contain the hash of a private key's name, and nothing proves its absence", async () => {
  const cluster = createPrivateCluster();
  await plantMarks(cluster);
  const { leader } = cluster;
  const stateHash = finish(leader.hash());
  const byName = createKeyListHasher(sha256);
  for (const space of ["data", "system"] as const) {
    for (const record of recordsAt(leader.store()[space], leader.committed()[space])) {
      if (record === null) continue;
      byName.add(space, record, hashValue({ ...record, value: record.value ?? noBytes }, sha256));
    }
  }
  expect(byName.hash(leader.committed())).not.toBe(stateHash);
  expect(leader.prove(toBytes(secretKey))).toBeNull();
  const { proof } = leader.prove(toBytes("public")) ?? expect.fail("expected a proof");
  expect(stateHashFromProof(proof, sha256)).toBe(stateHash);
  expect(stateHashFromProof({ ...proof, key: toBytes(secretKey), held: null }, sha256)).toBeNull();
});

test("a leader, a follower and a restarted member have the same hash, whenever each of them hashes", async () => {
  const key = fc.constantFrom("a", "b", "c").map((name) => prefix + name);
  const step = fc.oneof(
    fc
      .tuple(fc.oneof(key, fc.constant("public")), fc.constantFrom("0", "7"))
      .map(([name, lease]) => ["kv/put", put(name, "v", lease)] as const),
    key.map((name) => ["kv/deleterange", { key: base64(name) }] as const),
    fc.constant(["kv/deleterange", below(prefix)] as const),
    fc.constant(["lease/grant", { ID: "7", TTL: "30" }] as const),
    fc.constant(["lease/revoke", { ID: "7" }] as const),
  );
  const steps = fc.array(fc.tuple(step, fc.boolean(), fc.boolean()), { maxLength: 25 });
  const property = fc.property(steps, async (history) => {
    const { ask, leader, follower, log, loseNextEntry } = createPrivateCluster();
    for (const [[path, body], isHashed, isLost] of history) {
      if (isLost && isHashed) loseNextEntry();
      await ask(path, body, app).catch(() => null);
      if (isHashed) finish(leader.hash());
    }
    const restarted = createStateMachine(storeOptions);
    finish(restarted.restore(finish(follower.capture()), log.length));
    const [first, ...others] = [leader, follower, restarted].map((each) => finish(each.hash()));
    expect(others).toEqual([first, first]);
  });
  await fc.assert(property, { numRuns: 20 });
});

describe("root's limit", () => {
  const setLimit = (cluster: BackupCluster, body: object) =>
    cluster.connect().call("/@cluster/private/limit", { method: "PUT", body });
  const listOwners = async ({ app: routes }: BackupCluster) =>
    ((await (await routes.request("/@cluster/private")).json()) as { owners: { bytes: number }[] })
      .owners;

  test("stops an owner from growing, but not from shrinking, and leaves other owners alone", async () => {
    const cluster = createPrivateCluster();
    await plantMarks(cluster);
    const owners = await listOwners(cluster);
    expect(owners).toMatchObject([
      { owner: appOwner, prefix, keys: 2, limit: null },
      { owner: "tables/vault", keys: 1, limit: null },
    ]);
    await setLimit(cluster, { owner: appOwner, limit: owners[0]?.bytes });
    const longer = put(secretKey, `${mark}-value!`);
    await expect(cluster.ask("kv/put", longer, app)).rejects.toThrow("reached its share");
    expect(callVault(cluster, "PUT /items/:id", { id: "b", body: "" }).status).toBe(200);
    await setLimit(cluster, { owner: appOwner, limit: 0 });
    await cluster.ask("kv/put", put(secretKey, "short"), app);
    await setLimit(cluster, { owner: appOwner, limit: null });
    await cluster.ask("kv/put", longer, app);
  });

  test("needs an owner's name, and root", async () => {
    const cluster = createPrivateCluster();
    await expect(setLimit(cluster, { owner: "bot", limit: 1 })).rejects.toThrow("apps/APP_ID");
    await expect(setLimit(cluster, { owner: "tables/valut", limit: 1 })).rejects.toThrow(
      "tables/vault",
    );
    await enablePermissions(cluster);
    await expect(setLimit(cluster, { owner: appOwner, limit: 1 })).rejects.toThrow("401");
    expect((await cluster.app.request("/@cluster/private")).status).toBe(401);
  });
});

test("a key that an earlier release stored under the prefix stays ordinary, and private state waits until it is deleted", async () => {
  const cluster = createPrivateCluster({ version: 5 });
  const planted = { kind: "put", space: "data", key: toBytes(secretKey), lease: noBytes } as const;
  const write = { ...planted, value: toBytes("planted"), salt: toBytes("s".repeat(16)) };
  const entry = {
    index: 2,
    term: term(1),
    timeMs: 0,
    payload: encodeWrites([write], sha256).slice(),
  };
  cluster.log.push(entry);
  for (const member of [cluster.leader, cluster.follower]) member.apply(entry);
  finish(cluster.leader.hash());
  cluster.commit(encodeRaiseVersion(newestVersion));
  const key = { key: base64(secretKey) };
  await expect(cluster.ask("kv/range", key, app)).rejects.toThrow("not available yet");
  expect(callVault(cluster, "PUT /items/:id", { id: "a", body: "1" }).status).toBe(503);
  expect(await cluster.ask("kv/range", key)).toMatchObject({ count: "1" });

  expect(cluster.read(canEnablePrivateState)).toBe(false);
  await cluster.ask("kv/deleterange", key);
  expect(cluster.read(canEnablePrivateState)).toBe(true);
  cluster.commit(encodeRaiseVersion(newestVersion));
  await cluster.ask("kv/put", put(secretKey, "own"), app);
  expect(finish(cluster.leader.hash())).toBe(finish(cluster.follower.hash()));
});
