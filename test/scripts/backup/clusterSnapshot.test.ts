/** Restores the file that `etcdctl snapshot save` gets from this cluster. */

import { createHash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { Encrypter, generateIdentity, identityToRecipient } from "age-encryption";
import { beforeEach, expect, test } from "vitest";
import { leaseRecordKey } from "../../../node/src/stateMachine/etcd/leases.ts";
import { createInternalRecord } from "../../../node/src/stateMachine/etcd/snapshotKeys.ts";
import { toBytes } from "../../../node/src/store/bytes.ts";
import { writer } from "../../../node/src/store/codec.ts";
import { encodeListing, type Listing, writeRecord } from "../../../node/src/store/snapshot.ts";
import { finish } from "../../../node/src/store/steps.ts";
import type { Version } from "../../../node/src/store/version.ts";
import { readBatches } from "../../../scripts/backup/batches.ts";
import { main as backupCommand } from "../../../scripts/backup/main.ts";
import { withSource } from "../../../scripts/backup/openSource.ts";
import type { Etcd } from "../../../scripts/store/etcd.ts";
import { servicesPrefix } from "../../../scripts/store/leftOut.ts";
import { type BackupCluster, createBackupCluster, toFile } from "../../support/backupCluster.ts";
import { temporaryFolder } from "../../support/folders.ts";

const put = ({ ask }: BackupCluster, key: string, value: string, lease = "0") =>
  ask("kv/put", { key: btoa(key), value: btoa(value), lease });
const listKeys = ({ list }: BackupCluster) =>
  list("data").filter(({ key }) => key !== "dstack-cluster/restored");
const listState = ({ leader }: BackupCluster) => finish(leader.listClientData());
const readNotes = (file: string) => withSource({ file }, async ({ notes }) => notes.join("\n"));

/** Frames a listing as the Snapshot call does. */
function encodeSnapshot(listing: Listing): Buffer {
  const chunks: Buffer[] = [];
  finish(
    encodeListing(listing, function* (chunk) {
      chunks.push(Buffer.from(chunk));
      yield;
    }),
  );
  return addChecksum(Buffer.concat(chunks));
}

function addChecksum(state: Buffer): Buffer {
  const padded = Buffer.concat([state], Math.ceil(state.length / 512) * 512);
  return Buffer.concat([padded, createHash("sha256").update(padded).digest()]);
}

async function createFilledCluster(): Promise<BackupCluster> {
  const cluster = createBackupCluster();
  const { ask } = cluster;
  for (const key of ["z", "y", "x", "deleted", "again"]) await put(cluster, key, "old");
  await put(cluster, "large", "x".repeat(1_200_000));
  await put(cluster, "\0\xff", "");
  await ask("kv/compaction", { revision: "8" });
  for (const key of ["deleted", "again"]) await ask("kv/deleterange", { key: btoa(key) });
  for (const key of ["again", "y"]) await put(cluster, key, "new");
  await ask("lease/grant", { ID: "7", TTL: "20" });
  await put(cluster, "lock", "held", "7");
  await ask("auth/role/add", { name: "reader" });
  await ask("auth/role/grant", { name: "reader", perm: { key: btoa("\xff") } });
  await ask("auth/user/add", { name: "ann", password: "secret" });
  await ask("auth/user/grant", { user: "ann", role: "reader" });
  return cluster;
}

let old: BackupCluster;
let content: ReturnType<typeof encodeSnapshot>;

beforeEach(async () => {
  old = await createFilledCluster();
  content = encodeSnapshot(listState(old));
});

test("a snapshot restores keys with their revisions, leases, roles, and users without passwords", async () => {
  const [cluster, file] = [createBackupCluster(), await toFile(content)];
  await cluster.restore(file);
  expect(listKeys(cluster)).toEqual(listKeys(old));
  const { perm } = await old.ask("auth/role/get", { role: "reader" });
  expect(await cluster.ask("auth/role/get", { role: "reader" })).toMatchObject({ perm });
  const user = cluster.list("system").find(({ key }) => key.startsWith("auth/user/"));
  expect(user?.value).toBe('{"password":"","roles":["reader"]}');
  expect(await readNotes(file)).toContain("no passwords: ann.");
  await cluster.pass(25);
  expect(listKeys(cluster)).toEqual(listKeys(old).filter(({ key }) => key !== "lock"));
});

test("a snapshot has only the internal keys that root can read anyway", () => {
  const [internal = []] = listState(old).lists;
  expect(internal.map(({ key, value, salt }) => [key, value, salt])).toEqual([
    ['auth/role/"reader"', expect.any(String), ""],
    ['auth/user/"ann"', '{"password":"withheld","roles":["reader"]}', ""],
    ["lease/record/\0\0\0\0\0\0\0\x07", "20", ""],
    ["snapshot/permissions", "off", ""],
  ]);
});

test("a snapshot of a cluster with permissions on is refused by a cluster without", async () => {
  const file = await toFile(encodeSnapshot(listState(createBackupCluster({ rootPassword: "" }))));
  await expect(createBackupCluster().restore(file)).rejects.toThrow("turn permissions on first");
});

test("a snapshot of an earlier release gets new leases, which expire, and warns of open access", async () => {
  const listing = listState(old);
  const file = await toFile(encodeSnapshot({ ...listing, lists: listing.lists.with(0, []) }));
  const cluster = createBackupCluster();
  await cluster.restore(file);
  await cluster.pass(55);
  expect(listKeys(cluster)).toEqual(listKeys(old));
  await cluster.pass(10);
  expect(listKeys(cluster).map(({ key }) => key)).not.toContain("lock");
  expect(await readNotes(file)).toMatch(/anyone who reaches it.*leases of 1 key\..*60 seconds/s);
  const { notes } = await withSource({ file, leaseTtl: 900 }, async (source) => source);
  expect(notes.join()).toContain("900 seconds");
});

test("a snapshot that is encrypted with age is restored", async () => {
  const [identity, encrypter] = [await generateIdentity(), new Encrypter()];
  encrypter.addRecipient(await identityToRecipient(identity));
  const cluster = createBackupCluster();
  await cluster.restore(await toFile(await encrypter.encrypt(content)), {
    identity: await toFile(identity),
  });
  expect(listKeys(cluster)).toEqual(listKeys(old));
});

test("a flipped bit or a missing end is refused before anything is written", async () => {
  const cluster = createBackupCluster();
  const flips = [0, 3, 25, 600_000, content.length - 33, content.length - 1].map((offset) =>
    content.with(offset, content.readUInt8(offset) ^ 1),
  );
  for (const damaged of [...flips, ...[1, 32, 512].map((bytes) => content.subarray(0, -bytes))])
    await expect(cluster.restore(await toFile(damaged))).rejects.toThrow("damaged");
  expect(cluster.log).toHaveLength(1);
});

test("a snapshot that changes after its check is not read", async () => {
  const file = await toFile(content);
  const reading = withSource({ file }, async (source) => {
    await writeFile(file, content.with(600_000, 0));
    for await (const items of source.readItems()) expect(items).not.toEqual([]);
  });
  await expect(reading).rejects.toThrow("it changed while it was read");
});

test("a value of up to 5 MiB is restored, and a larger one is named before anything is written", async () => {
  const restore = async (cluster: BackupCluster, bytes: number) => {
    const record = createInternalRecord(toBytes("huge"), toBytes("x".repeat(bytes - 4)));
    const at = { data: 1, system: 1, compacted: 0 };
    return await cluster.restore(
      await toFile(encodeSnapshot({ at, lists: [[], [record], []], bytes })),
    );
  };
  const cluster = createBackupCluster();
  await expect(restore(cluster, 5 * 1_048_576 + 1)).rejects.toThrow('the key "huge" is too large');
  expect(cluster.log).toHaveLength(1);
  expect(await restore(cluster, 5 * 1_048_576)).toMatchObject({ isFinished: true });
});

function saveRecords(changes: readonly Partial<Version>[]): Promise<string> {
  const records = changes.map((change, index) => ({
    ...createInternalRecord(toBytes(`key${index}`), toBytes("value")),
    ...change,
  }));
  const at = { data: 9, system: 1, compacted: 0 };
  return toFile(encodeSnapshot({ at, lists: [[], records, []], bytes: 0 }));
}

test("a snapshot with a matching checksum is refused for a record that no store can have", async () => {
  for (const change of [
    { key: toBytes("") },
    { createRevision: 0 },
    { createRevision: 2 },
    { modRevision: 10 },
    { version: 0 },
    { lease: toBytes("7") },
    { lease: toBytes("\0".repeat(8)) },
  ])
    await expect(readNotes(await saveRecords([change]))).rejects.toThrow(/revision \d+ is invalid/);
  const key = toBytes("k".repeat(1_600_000));
  await expect(readNotes(await saveRecords([{ key }]))).rejects.toThrow("is too large");
});

test("a snapshot with a matching checksum is refused for a list or a lease that cannot be parsed", async () => {
  const at = { data: 1, system: 1, compacted: 0 };
  const record = createInternalRecord(leaseRecordKey(toBytes("12345678")), toBytes("soon"));
  const snapshot = encodeSnapshot({ at, lists: [[record], [], []], bytes: 0 });
  await expect(readNotes(await toFile(snapshot))).rejects.toThrow("an internal key is invalid");
  // After the head, a byte says whether a record follows.
  const headBytes = 19;
  const unknownMark = Buffer.from(snapshot.subarray(0, -32)).fill(2, headBytes, headBytes + 1);
  const endlessRecord = Buffer.from(snapshot.subarray(0, -32)).fill(255, headBytes + 1);
  for (const state of [unknownMark, endlessRecord])
    await expect(readNotes(await toFile(addChecksum(state)))).rejects.toThrow(
      "a record is invalid",
    );
});

test("a snapshot with a matching checksum is refused if it ends between two keys", async () => {
  const create = (key: string, bytes: number) =>
    createInternalRecord(toBytes(key), toBytes("x".repeat(bytes)));
  const output = writer();
  writeRecord(output, create("kept", 0));
  // The head, the end of the internal keys, and the mark of the first key.
  const startBytes = 19 + 1 + 1;
  const records = [create("kept", 512 - startBytes - output.length), create("lost", 1)];
  const at = { data: 1, system: 1, compacted: 0 };
  const whole = encodeSnapshot({ at, lists: [[], records, []], bytes: 0 });
  const file = await toFile(addChecksum(whole.subarray(0, 512)));
  await expect(readNotes(file)).rejects.toThrow("a record is invalid");
});

test("a batch ends after 6 MiB of values", async () => {
  const revisions = [1, 2, 3, 4];
  const value = toBytes("x".repeat(1_800_000));
  const file = await saveRecords(revisions.map((modRevision) => ({ modRevision, value })));
  const found: number[] = [];
  await withSource({ file }, async (source) => {
    for await (const { count } of readBatches(source, 0)) found.push(count);
  });
  expect(found).toEqual([3, 1]);
});

test("a restore that resumes sends only the rest", async () => {
  await withSource({ file: await saveRecords([{}, {}, {}]) }, async (source) => {
    expect((await readBatches(source, 2).next()).value).toMatchObject({
      position: 2,
      count: 1,
    });
  });
});

const largeRecords = [1, 2, 3, 4].map((modRevision) => ({
  modRevision,
  value: toBytes("x".repeat(1_800_000)),
}));

test("a restore skips the batches that another run has sent in the meantime", async () => {
  const [cluster, file] = [createBackupCluster(), await saveRecords(largeRecords)];
  const batchPaths: string[] = [];
  const call: Etcd["call"] = async (path, options) => {
    if (path.includes("position=") && batchPaths.push(path) === 1)
      await cluster.restore(file, { mayFinish: async () => false });
    return await cluster.connect().call(path, options);
  };
  expect(await cluster.restore(file, { etcd: { call } })).toMatchObject({ isFinished: true });
  expect(batchPaths).toHaveLength(1);
});

test("a read that fails while a batch is being sent is reported with the next batch", async () => {
  await withSource({ file: await saveRecords(largeRecords) }, async (source) => {
    async function* readItems() {
      const all = [];
      for await (const items of source.readItems()) all.push(...items);
      yield all;
      throw new Error("the disk has failed");
    }
    const batches = readBatches({ ...source, readItems }, 0);
    await batches.next();
    await new Promise(setImmediate);
    await expect(batches.next()).rejects.toThrow("the disk has failed");
  });
});

test("large values count towards the disk, but the rows of services towards the memory, and have a note", async () => {
  const open = async (change: Partial<Version>) =>
    withSource({ file: await saveRecords([change]) }, async (source) => source);
  const value = toBytes("x".repeat(100_000));
  const large = await open({ value });
  const row = await open({ key: toBytes(`${servicesPrefix}content/files/a`), value });
  expect(
    [large, row, await open({})].map(({ request }) => [
      request.memoryBytes > 100_000,
      request.diskBytes > 0,
    ]),
  ).toEqual([
    [false, true],
    [true, false],
    [false, false],
  ]);
  expect(row.notes.join()).toMatch(/tables of services.*other secrets.*Upload them again/);
  expect(await readNotes(await toFile(content))).not.toMatch(
    /services|Upload|earlier release|false|root|lacks/,
  );
});

test("a snapshot does not pass `backup --check`, because it has no signatures", async () => {
  const args = ["--check", await toFile(content), "--url", "http://127.0.0.1:1"];
  await expect(backupCommand([...args, "--data-dir", temporaryFolder()])).rejects.toThrow(
    "it has no signatures to check",
  );
});
