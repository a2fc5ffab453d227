/** Restores snapshots of a real etcd, and compares the result with what that etcd serves. */
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { readEtcdSnapshot } from "../../../scripts/backup/etcdSnapshot.ts";
import { DamageError } from "../../../scripts/backup/frames.ts";
import { withSource } from "../../../scripts/backup/openSource.ts";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import { findEtcdOnPath } from "../../../scripts/lab/bench/etcd.ts";
import { call } from "../../../scripts/lab/bench/gateway.ts";
import { createBackupCluster, toFile } from "../../support/backupCluster.ts";
import { sharedFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";

const { PATH: path } = process.env;
const program = findEtcdOnPath(path);
const folder = sharedFolder();
const allKeys = { key: btoa("\0"), range_end: btoa("\0") };
const negativeLease = "-7587896543210987654";
const pageBytes = Number(execFileSync("getconf", ["PAGESIZE"], { encoding: "utf8" }));

type Ask = (path: string, body: object) => Promise<unknown>;
type Range = { readonly header: { readonly revision: string }; readonly kvs?: object };

let url = "";
let stop = async (): Promise<unknown> => undefined;
const ask: Ask = (name, body) => call(url, name, body, patienceMs);
const put = (key: string, value: string, lease = "0") =>
  ask("kv/put", { key: btoa(key), value: btoa(value), lease });
const remove = (key: string) => ask("kv/deleterange", { key: btoa(key) });

beforeAll(async () => {
  if (program === null) return;
  const port = await findBasePort(1);
  const peerUrl = `http://127.0.0.1:${port + 1}`;
  url = `http://127.0.0.1:${port}`;
  const args = [
    `--data-dir=${join(folder, "etcd")}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=default=${peerUrl}`,
  ];
  const child = spawn(program, args, { stdio: "ignore" });
  stop = async () => child.kill("SIGKILL") && (await once(child, "exit"));
  await vi.waitFor(() => ask("kv/range", allKeys), patienceMs);
});
afterAll(() => stop());

async function saveSnapshot(...flags: readonly string[]): Promise<Buffer> {
  const file = join(folder, "snapshot.db");
  const args = [`--endpoints=${url}`, ...flags, "snapshot", "save", file];
  await promisify(execFile)("etcdctl", args, { env: { ...process.env, ETCDCTL_API: "3" } });
  return readFileSync(file);
}

async function expectSameKeys(content: Buffer) {
  const cluster = createBackupCluster();
  const result = await cluster.restore(await toFile(content));
  const { header, kvs } = (await ask("kv/range", allKeys)) as Range;
  const restored = (await cluster.ask("kv/range", allKeys)) as Range;
  expect(restored.kvs).toEqual(kvs);
  expect(result.revision).toBe(Number(header.revision) + 1_000);
  return cluster;
}

const readNotes = async (content: Buffer) =>
  await withSource({ file: await toFile(content) }, async ({ notes }) => notes.join("\n"));

describe.runIf(program !== null)("a snapshot of etcd", () => {
  test("an empty etcd, and one with a few keys in an inline bucket, are restored", async () => {
    await expectSameKeys(await saveSnapshot());
    await put("a", "1");
    await put("\0\xff", "");
    await expectSameKeys(await saveSnapshot());
  });

  test("keys keep their revisions through deletions, branch pages and overflow pages", async () => {
    for (let round = 0; round < 6; round += 1) {
      const success = Array.from({ length: 100 }, (_, index) => ({
        request_put: {
          key: btoa(`k${(index * 7 + round * 50) % 701}`),
          value: btoa(`${round}`.repeat(index * 3)),
        },
      }));
      await ask("kv/txn", { success });
    }
    await put("large", "x".repeat(3 * pageBytes));
    await remove("a");
    await put("a", "again");
    await ask("kv/deleterange", { key: btoa("k2"), range_end: btoa("k4") });
    await expectSameKeys(await saveSnapshot());
  });

  test("the revision is kept if a compaction has removed its deletion", async () => {
    const { header } = (await remove("k0")) as Range;
    await ask("kv/compaction", { revision: header.revision, physical: true });
    await expectSameKeys(await saveSnapshot());
  });

  test("leases keep their ids, TTLs and keys, and expire", async () => {
    await ask("lease/grant", { ID: negativeLease, TTL: "3000" });
    await ask("lease/grant", { ID: "5", TTL: "600" });
    await put("event", "", negativeLease);
    await put("lock", "", negativeLease);
    await put("lock", "moved", "5");
    const cluster = await expectSameKeys(await saveSnapshot());
    expect(await cluster.ask("lease/timetolive", { ID: negativeLease, keys: true })).toMatchObject({
      grantedTTL: "3000",
      keys: [btoa("event")],
    });
    await cluster.pass(610);
    const leased = cluster.list("data").filter(({ lease }) => lease !== "");
    expect(leased.map(({ key }) => key)).toEqual(["event"]);
  });

  test("the database of a data directory is restored, with a note that it has no checksum", async () => {
    // A snapshot makes etcd commit its last writes.
    await saveSnapshot();
    const database = readFileSync(join(folder, "etcd/member/snap/db"));
    await expectSameKeys(database);
    expect(await readNotes(database)).toContain("no checksum");
  });
});

describe.runIf(program !== null)("a snapshot of etcd that cannot be restored as it is", () => {
  test("a flipped bit or a missing end is refused before anything is written", async () => {
    const content = await saveSnapshot();
    const cluster = createBackupCluster();
    const cuts = [1, 31, 33, 32 + 512, content.length - 100].map((bytes) =>
      content.subarray(0, -bytes),
    );
    const flips = [0, 16, 30, pageBytes + 40, content.length >> 1, content.length - 1].map(
      (offset) => flipBit(content, offset * 8),
    );
    for (const damaged of [...cuts, ...flips])
      await expect(cluster.restore(await toFile(damaged))).rejects.toThrow("damaged");
    expect(cluster.log).toHaveLength(1);
  });

  test("without a checksum, a damaged page causes no other error than a refusal", async () => {
    const content = (await saveSnapshot()).subarray(0, -32);
    const errors: unknown[] = [];
    // The head of each page, and its first element.
    for (let page = 0; page < content.length; page += pageBytes) {
      for (let offset = (page / pageBytes) % 8; offset < 32; offset += 8) {
        const damaged = flipBit(content, (page + offset) * 8 + ((page / pageBytes) % 7));
        await readEtcdSnapshot(inMemory(damaged)).catch((error: unknown) => errors.push(error));
      }
    }
    expect(errors.length).toBeGreaterThan(0);
    expect(errors.filter((error) => !(error instanceof DamageError))).toEqual([]);
  });

  test.for([
    ["authRoles", "authRolez", 'lacks etcd\'s bucket "authRoles"'],
    ["authRoles", "zuthRoles", /the page at byte \d+ is invalid/],
    ["\0\x03_", "\0\x03-", "a revision is invalid"],
    ["\0\xff\x10\x03\x18\x03", "\0\xff\x10\x03\x18\x04", "the record of revision 3 is invalid"],
    ["\x08\x05\x10\xd8\x04", "\x08\0\x10\xd8\x04", "a lease is invalid"],
    ["\x08\x05\x10\xd8\x04", "\x08\x05\x10\xd8\x84", "a record is invalid"],
  ] as const)("without a checksum, %j as %j is refused", async ([from, to, problem]) => {
    const text = (await saveSnapshot()).toString("latin1").slice(0, -32);
    const damaged = Buffer.from(text.replaceAll(from, to), "latin1");
    await expect(readEtcdSnapshot(inMemory(damaged))).rejects.toThrow(problem);
  });

  test("without a checksum, a changed transaction, page id, kind or element is refused", async () => {
    const content = (await saveSnapshot()).subarray(0, -32);
    const pages = Array.from({ length: content.length / pageBytes }, (_, id) => id * pageBytes);
    const leaves = pages.filter((page) => content.readUInt16LE(page + 8) === 2);
    const cases = [
      { starts: [pageBytes], offset: 64 },
      ...[0, 8, 11, 14, 16, 20, 31].map((offset) => ({ starts: leaves, offset })),
    ];
    for (const { starts, offset } of cases) {
      const damaged = Buffer.from(content);
      for (const page of starts)
        damaged.writeUInt8(content.readUInt8(page + offset) ^ 4, page + offset);
      await expect(readEtcdSnapshot(inMemory(damaged)), `byte ${offset}`).rejects.toThrow(
        /the page at byte \d+ is invalid/,
      );
    }
  });

  test("without a checksum, a file that ends within its first page is refused", async () => {
    const content = (await saveSnapshot()).subarray(0, 512);
    await expect(readNotes(content)).rejects.toThrow("its end is missing");
  });

  test.for([
    { what: "is not marked as one", offset: 0, value: 0 },
    { what: "is shorter than its head", offset: 12, value: 4 },
    { what: "is shorter than its page's head", offset: 12, value: 20 },
  ])("without a checksum, a bucket that $what is refused", async ({ offset, value }) => {
    const content = (await saveSnapshot()).subarray(0, -32);
    for (const element of listLastElements(content))
      if (content.readUInt32LE(element) === 1) content.writeUInt32LE(value, element + offset);
    await expect(readNotes(content)).rejects.toThrow(/the page at byte \d+ is invalid/);
  });

  test("a revision without a key, as `--bump-revision` writes it, still counts", async () => {
    const content = (await saveSnapshot()).subarray(0, -32);
    const { revision } = await readEtcdSnapshot(inMemory(content));
    const revisionBytes = 17;
    for (const element of listLastElements(content))
      if (content.readUInt32LE(element + 8) === revisionBytes)
        content.writeUInt32LE(0, element + 12);
    expect(await readEtcdSnapshot(inMemory(content))).toMatchObject({ revision });
  });

  test("a leaf that has lost its keys is refused", async () => {
    const content = (await saveSnapshot()).subarray(0, -32);
    for (let page = 0; page < content.length; page += pageBytes) {
      if (content.readUInt16LE(page + 8) !== 1) continue;
      const firstChild = Number(content.readBigUInt64LE(page + 24)) * pageBytes;
      content.writeUInt16LE(0, firstChild + 10);
    }
    await expect(readNotes(content)).rejects.toThrow(/the page at byte \d+ is invalid/);
  });

  test("a branch page that is its own child is refused", async () => {
    const content = (await saveSnapshot()).subarray(0, -32);
    for (let page = 0; page < content.length; page += pageBytes) {
      const isBranch = content.readUInt16LE(page + 8) === 1;
      if (isBranch) content.writeBigUInt64LE(BigInt(page / pageBytes), page + 24);
    }
    await expect(readNotes(content)).rejects.toThrow(/uses the page \d+ twice/);
  });
});

describe.runIf(program !== null)("a snapshot of etcd with users", () => {
  test("users and roles come without passwords, and only into a cluster with permissions on", async () => {
    const perm = { permType: "WRITE", key: btoa("/\xff"), range_end: btoa("\0") };
    await ask("auth/role/add", { name: "bücher" });
    await ask("auth/role/grant", { name: "bücher", perm });
    await ask("auth/role/grant", { name: "bücher", perm: { key: btoa("a") } });
    await ask("auth/role/add", { name: "root" });
    await ask("auth/user/add", { name: "by-certificate", options: { no_password: true } });
    for (const [name, role] of Object.entries({ root: "root", zoë: "bücher" })) {
      await ask("auth/user/add", { name, password: "old" });
      await ask("auth/user/grant", { user: name, role });
    }
    const cluster = await expectSameKeys(await saveSnapshot());
    for (const [name, body] of [
      ["auth/role/list", {}],
      ["auth/role/get", { role: "bücher" }],
      ["auth/user/get", { name: "zoë" }],
    ] as const) {
      const { header: _header, ...expected } = (await ask(name, body)) as Range;
      expect(await cluster.ask(name, body)).toMatchObject(expected);
    }
    expect(await cluster.ask("auth/user/list", {})).toMatchObject({
      users: ["by-certificate", "zoë"],
    });
    expect(JSON.stringify(cluster.list("system"))).not.toContain("$2a$");

    await ask("auth/enable", {});
    const content = await saveSnapshot("--user=root:old");
    expect(await readNotes(content)).toContain("but no passwords: zoë. ");
    const refusal = createBackupCluster().restore(await toFile(content));
    await expect(refusal).rejects.toThrow("turn permissions on first");
  });
});

/** The position of each leaf's last element, which has its flags, a distance, and the lengths of key and value. */
function listLastElements(content: Buffer): readonly number[] {
  return Array.from({ length: content.length / pageBytes }, (_, id) => id * pageBytes)
    .filter((page) => content.readUInt16LE(page + 8) === 2 && content.readUInt16LE(page + 10) > 0)
    .map((page) => page + 16 * content.readUInt16LE(page + 10));
}

function flipBit(content: Buffer, bit: number): Buffer {
  const damaged = Buffer.from(content);
  damaged.writeUInt8(content.readUInt8(bit >> 3) ^ (1 << (bit % 8)), bit >> 3);
  return damaged;
}

function inMemory(content: Buffer) {
  return {
    bytes: content.length,
    hasChecksum: false,
    ticket: "",
    readAt: (position: number, length: number) => content.subarray(position, position + length),
  };
}
