/** Reads data directories that releases wrote, as they are left when a cluster is gone. */
import { cp, mkdtemp, readdir, readFile, rm, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import {
  encodeRaiseVersion,
  newestVersion,
} from "../../../node/src/stateMachine/clusterVersion.ts";
import { lockDirectory } from "../../../node/src/storage/lock.ts";
import { readSaved, writeSaved } from "../../../scripts/store/file.ts";
import { planIncrements } from "../../../scripts/store/legacyCounter.ts";
import { main } from "../../../scripts/store/main.ts";
import { releases, unpackRelease } from "../../cluster/frozen/releases.ts";
import { host, start } from "../../node/http/wire.ts";
import { flipBit, openTestJournal } from "../../node/storage/sample.ts";
import { encodePut, openDiskMember } from "../../support/diskMember.ts";
import { sharedFolder } from "../../support/folders.ts";
import { loneStore } from "../../support/loneStore.ts";

const directory = sharedFolder();
const released = join(import.meta.dirname, "../../node/released");
/** Its snapshot is one file, and its log has further writes. */
const oldest = "0.1.0";
beforeAll(async () => {
  await cp(join(released, "d805584"), join(directory, "d805584/node1"), { recursive: true });
});

async function startCluster() {
  const { server } = await start({ store: loneStore() });
  const url = `http://${host}:${server.port}`;
  return {
    store: (...args: readonly string[]) => main([...args, "--url", url]),
    async raise(by: number, key: string) {
      const headers = { "idempotency-key": key, "content-type": "application/json" };
      const body = JSON.stringify({ by });
      const response = await fetch(`${url}/increment`, { method: "POST", headers, body });
      return (await response.json()) as object;
    },
  };
}

test.each(releases)(
  "one member's disk of %s has the keys that the release saved",
  async (release) => {
    const folder = unpackRelease(release);
    const file = join(folder, "from-disk.jsonl");
    const saved = await main(["save", file, "--from", join(folder, ".cluster/node1")]);
    expect(saved).toMatchObject({
      document: { keys: 10, serviceKeysLeftOut: { "dstack-cluster/counter": 1 } },
    });
    expect(await readValues(file)).toEqual(await readValues(join(folder, "keys.jsonl")));
  },
);

test("keys are restored from one member's disk, except those with leases", async () => {
  const folder = unpackRelease(oldest);
  const { store } = await startCluster();
  expect(await store("restore", join(folder, ".cluster/node1"))).toMatchObject({
    document: { put: 8, leftOut: 2 },
  });
  expect(await store("restore", join(folder, "keys.jsonl"))).toMatchObject({
    document: { put: 0, there: 8 },
  });
});

test("the disk with the longest log is used if there are several", async () => {
  const node = await copyReleasedDirectory("e48c7c7e");
  const other = join(node, "../node2");
  await cp(node, other, { recursive: true });
  const member = await openDiskMember(other);
  await member.propose(encodePut("later", "only here"));
  await member.close();
  await main(["save", `${node}.jsonl`, "--from", join(node, "..")]);
  expect(await readValues(`${node}.jsonl`)).toMatchObject({ later: "only here" });
});

test("a directory that a node uses, or that has no log, is refused", async () => {
  const used = await copyReleasedDirectory(oldest);
  const lock = lockDirectory(used);
  const file = join(directory, "none.jsonl");
  await expect(main(["save", file, "--from", used])).rejects.toThrow("is in use by");
  lock.release();
  const empty = await mkdtemp(join(directory, "empty-"));
  await expect(main(["save", file, "--from", empty])).rejects.toThrow("has no log: expected");
  await expect(main(["save", file, "--from", file])).rejects.toThrow("expected a directory");
});

test("the first release's counter is restored into a new cluster with its past responses", async () => {
  const from = join(directory, "d805584");
  await expect(main(["save", join(directory, "no.jsonl"), "--from", from])).rejects.toThrow(
    `store restore ${from}`,
  );
  const { store, raise } = await startCluster();
  const document = { counter: 241, idempotencyKeys: 10 };
  expect(await store("restore", from)).toMatchObject({ document });
  expect(await raise(5, "order-5")).toMatchObject({ value: 15 });
  expect(await raise(7, "after")).toMatchObject({ value: 129 });
  expect(await raise(4, "last")).toMatchObject({ value: 241 });
  // Nothing is left to do.
  expect(await store("restore", from)).toMatchObject({ document });
  expect(await raise(1, "new")).toMatchObject({ value: 242 });
  await expect(store("restore", from)).rejects.toThrow(
    "incremented to 242 already: expected a new",
  );
});

test("an interrupted restore resumes, and counts nothing twice", async () => {
  const { store, raise } = await startCluster();
  expect(await raise(1, "order-1")).toMatchObject({ value: 1 });
  expect(await raise(2, "order-2")).toMatchObject({ value: 3 });
  await store("restore", join(directory, "d805584"));
  expect(await raise(2, "order-2")).toMatchObject({ value: 3 });
  expect(await raise(1, "after all")).toMatchObject({ value: 242 });
});

test("increments without an idempotency key are merged, up to the limit of one call", () => {
  const keys = [{ key: "a", by: 3, value: 2 ** 31 + 9, index: 7 }];
  expect(planIncrements({ count: 2 ** 31 + 10, keys })).toEqual([
    { by: 2 ** 31 - 1, key: null, value: 2 ** 31 - 1 },
    { by: 7, key: null, value: 2 ** 31 + 6 },
    { by: 3, key: "a", value: 2 ** 31 + 9 },
    { by: 1, key: null, value: 2 ** 31 + 10 },
  ]);
});

/** @param name a frozen release, or a folder in `released` */
async function copyReleasedDirectory(name: string): Promise<string> {
  const node = join(await mkdtemp(join(directory, "copy-")), "node1");
  const source = releases.includes(name)
    ? join(unpackRelease(name), ".cluster/node1")
    : join(released, name);
  await cp(source, node, { recursive: true });
  return node;
}

/** In a segment, this hits entries after the snapshot, but not the last write. */
async function overwrite(path: string): Promise<void> {
  const bytes = await readFile(path);
  const at = bytes.findLastIndex((byte) => byte !== 0) - 1_000;
  await writeFile(path, bytes.fill(0xff, at, at + 20));
}

test.each([
  [oldest, "00000001.segment", overwrite, /at byte \d+ of .*01.segment/],
  [oldest, "snapshot", overwrite, /snapshot is damaged/],
  ["d805584", "00000002.segment", overwrite, /at byte \d+ of .*02.segment/],
])("a directory of %s with a damaged %s is refused", async (commit, file, damage, message) => {
  const node = await copyReleasedDirectory(commit);
  await damage(join(node, file));
  await expect(main(["restore", node])).rejects.toThrow(message);
  await expect(main(["save", `${node}.jsonl`, "--from", node])).rejects.toThrow(
    /after revision \d+ are lost; .* --accept-loss/,
  );
});

test("a missing segment is data loss that has to be accepted, unless another member's directory is intact", async () => {
  const node = await copyReleasedDirectory("state-3");
  await rm(join(node, "snapshot"));
  const save = (name: string, ...more: readonly string[]) =>
    main(["save", `${node}.${name}`, "--from", join(node, ".."), ...more]);
  await expect(save("refused")).rejects.toThrow("segment 1 is missing");
  expect(await save("accepted", "--accept-loss")).toMatchObject({ document: { keys: 0 } });
  await cp(join(released, "state-3"), join(node, "../node2"), { recursive: true });
  expect(await save("intact")).toMatchObject({ document: { keys: 5 } });
});

test.each(["00000001.segment", "snapshot"])(
  "a damaged %s is still refused after a node has started and moved it aside",
  async (file) => {
    const node = await copyReleasedDirectory(oldest);
    await overwrite(join(node, file));
    await (await openTestJournal(node)).journal.close();
    await expect(main(["save", `${node}.jsonl`, "--from", node])).rejects.toThrow(
      /has lost data.* --accept-loss/,
    );
  },
);

test("a restore from one intact directory and two damaged ones is refused, because the intact member may have lagged", async () => {
  const node = await copyReleasedDirectory(oldest);
  for (const name of ["node2", "node3"]) {
    await cp(node, join(node, "..", name), { recursive: true });
    await overwrite(join(node, "..", name, "snapshot"));
  }
  const args = ["save", `${node}.jsonl`, "--from", join(node, "..")];
  await expect(main(args)).rejects.toThrow(/most directories are damaged.* --accept-loss/);
  expect(await main([...args, "--accept-loss"])).toMatchObject({ document: { keys: 10 } });
});

test("a write that a crash cut short does not count as damage", async () => {
  const node = await copyReleasedDirectory(oldest);
  const segment = join(node, "00000001.segment");
  await truncate(segment, (await readFile(segment)).length - 5);
  expect(await main(["save", `${node}.jsonl`, "--from", node])).toMatchObject({ exitCode: 0 });
});

async function readValues(file: string): Promise<Record<string, string>> {
  const text = (encoded: string) => Buffer.from(encoded, "base64").toString();
  const { keys, close } = await readSaved(file);
  const values: Record<string, string> = {};
  for await (const { key, value } of keys) values[text(key)] = text(value);
  await close();
  return values;
}

async function findFile(node: string, extension: string): Promise<string> {
  return join(node, (await readdir(node)).find((name) => name.endsWith(extension)) ?? "");
}

/** Overwrites a byte of the value that begins with this text. */
async function damageValue(node: string, text: string): Promise<void> {
  const file = await findFile(node, ".values");
  flipBit(file, (await readFile(file)).indexOf(text));
}

async function readFiles(node: string): Promise<readonly (readonly [string, string])[]> {
  const names = (await readdir(node)).filter((name) => !name.startsWith("lock"));
  return Promise.all(names.map(async (name) => [name, await readFile(join(node, name), "hex")]));
}

const inState3 = {
  greeting: "hello3",
  large: "second ".repeat(50),
  leased: "mine",
  logged: "logged ".repeat(50),
  other: "other ".repeat(50),
};

test("a directory whose snapshot is a manifest is saved and restored, and stays unchanged", async () => {
  const node = await copyReleasedDirectory("state-3");
  const before = await readFiles(node);
  await main(["save", `${node}.jsonl`, "--from", node]);
  expect(await readValues(`${node}.jsonl`)).toEqual(inState3);
  const { store } = await startCluster();
  expect(await store("restore", node, "--leased")).toMatchObject({ document: { put: 5 } });
  await store("save", `${node}.again`);
  expect(await readValues(`${node}.again`)).toEqual(inState3);
  expect(await readFiles(node)).toEqual(before);
});

test("a damaged value is refused with its key before anything is put, or is skipped if the loss is accepted", async () => {
  const node = await copyReleasedDirectory("state-3");
  await damageValue(node, "other ");
  const { store } = await startCluster();
  const refusal = /1 key is damaged or missing: "other"; .* --accept-loss/;
  await expect(store("restore", node)).rejects.toThrow(refusal);
  await expect(main(["save", `${node}.jsonl`, "--from", node])).rejects.toThrow(refusal);
  expect(await store("restore", node, "--prefix", "large")).toMatchObject({ document: { put: 1 } });
  expect(await store("restore", node, "--accept-loss")).toMatchObject({
    document: { put: 2, there: 1, damaged: ['"other"'] },
  });
});

test("a damaged old version of a key does not count as a loss", async () => {
  const node = await copyReleasedDirectory("state-3");
  await damageValue(node, "first ");
  await main(["save", `${node}.jsonl`, "--from", node]);
  expect(await readValues(`${node}.jsonl`)).toEqual(inState3);
});

test("a missing index file counts as a damaged snapshot", async () => {
  const node = await copyReleasedDirectory("state-3");
  await rm(await findFile(node, ".index"));
  await expect(main(["restore", node])).rejects.toThrow(/snapshot is damaged.* --accept-loss/);
});

test.each(["files", "log"])("a lost value is taken from another member's %s", async (place) => {
  const node = await copyReleasedDirectory("e48c7c7e");
  const other = join(node, "../node2");
  await cp(node, other, { recursive: true });
  const [leader, follower] = [await openDiskMember(node), await openDiskMember(other)];
  const large = "large ".repeat(50);
  await follower.append(await leader.propose(encodeRaiseVersion(newestVersion)));
  await follower.append(await leader.propose(encodePut("large", large)));
  if (place === "files") await follower.takeSnapshot();
  await leader.propose(encodePut("later", "only here"));
  await leader.takeSnapshot();
  await Promise.all([leader.close(), follower.close()]);
  await rm(await findFile(node, ".values"));
  await main(["save", `${node}.jsonl`, "--from", join(node, "..")]);
  expect(await readValues(`${node}.jsonl`)).toMatchObject({ large, later: "only here" });
});

test.each([
  [{ key: "Yg==", value: "aGVsbG8" }, "line 3: expected a key and a value in base64"],
  [{ key: "YQ==", value: "" }, "line 3: its key is in line 2 too"],
  [{ key: "", value: "" }, "line 3: expected a key that is not empty"],
])("a file with the entry %j is refused as a whole", async (entry, message) => {
  const file = join(await mkdtemp(join(directory, "file-")), "keys.jsonl");
  await writeSaved(file, { revision: "1", keys: [{ key: "YQ==", value: "" }, entry] });
  await expect(readSaved(file)).rejects.toThrow(message);
});
