/** What a node keeps on its disk, and how much. */
import {
  constants,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  truncateSync,
} from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { realAdapters } from "../../../../node/src/startup/adapters.ts";
import { markDamage, readDamageId } from "../../../../node/src/storage/damageMark.ts";
import { sha256Chain } from "../../../../node/src/storage/digest.ts";
import { realDisk } from "../../../../node/src/storage/disk.ts";
import { findLostSignedIndex } from "../../../../node/src/storage/lastSignedFile.ts";
import { readLog } from "../../../../node/src/storage/recovery.ts";
import { listSegments, segmentPath } from "../../../../node/src/storage/scan.ts";
import { readSnapshot } from "../../../../node/src/storage/snapshots.ts";
import { isManifest } from "../../../../node/src/store/snapshot.ts";
import { readUnmasked } from "../../../support/searchFiles.ts";
import { toPut } from "./request.ts";
import { createTestBed, linuxTest, type TestNode, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const mebibyte = 1_048_576;

/** For each segment of the log that the node has open, whether the kernel syncs its writes. */
function listSegmentSyncs({ config }: TestNode): readonly boolean[] {
  const directory = realpathSync(config.dataDir);
  return readdirSync("/proc/self/fd").flatMap((descriptor) => {
    try {
      const path = readlinkSync(`/proc/self/fd/${descriptor}`);
      if (!path.startsWith(directory) || !path.endsWith(".segment")) return [];
      const info = readFileSync(`/proc/self/fdinfo/${descriptor}`, "utf8");
      const flags = Number.parseInt(/^flags:\s*(\d+)/m.exec(info)?.[1] ?? "", 8);
      return [(flags & constants.O_DSYNC) !== 0];
    } catch {
      // It was closed meanwhile.
      return [];
    }
  });
}

/** @returns the status of the first call that fails; 200 if none of twelve does */
async function fill(send: (nth: number) => ReturnType<TestNode["request"]>): Promise<number> {
  for (let nth = 0; nth < 12; nth += 1) {
    const { status } = await send(nth);
    if (status >= 300) return status;
  }
  return 200;
}

linuxTest("DURABILITY: by default every write to the log is synced", async () => {
  const synced = await createTestBed(simulator).serve({ DURABILITY: "" });
  expect(new Set(listSegmentSyncs(synced))).toEqual(new Set([true]));
  const unsynced = await createTestBed(simulator).serve({ DURABILITY: "none" });
  expect(new Set(listSegmentSyncs(unsynced))).toEqual(new Set([false]));
});

test("CALL_MS_MAX: a write that the disk does not complete is never acknowledged, and ends in a timeout", async () => {
  let gate = Promise.resolve();
  const openJournal: typeof realAdapters.openJournal = async (options) => {
    const journal = await realAdapters.openJournal(options);
    const { write } = journal;
    return Object.assign(journal, {
      write: ((writes) => gate.then(() => write(writes))) satisfies typeof write,
    });
  };
  const bed = createTestBed(simulator);
  const node = await bed.serve({ CALL_MS_MAX: "100" }, { adapters: { openJournal } });
  const { promise, resolve: release } = Promise.withResolvers<void>();
  gate = promise;
  const { body } = await node.request("POST /increment").finally(release);
  expect(body).toMatchObject({ code: "commit.timeout" });
});

test("DATA_DIR: a restarted node has its data, and no second node gets the directory", async () => {
  const { serve, start } = createTestBed(simulator);
  const first = await serve();
  await first.request("POST /v3/kv/put", toPut("k", "kept"));
  const second = start({ DATA_DIR: first.config.dataDir }, { instance: 1 });
  await expect(second).rejects.toMatchObject({ fault: { code: "storage.locked" } });
  await first.stop();
  const { body } = await (await serve()).request("POST /v3/kv/range", { key: btoa("k") });
  expect(body).toMatchObject({ kvs: [toPut("k", "kept")] });
});

test("ACCEPT_DATA_LOSS: a cold start uses a damaged disk only if its id is named", async () => {
  const { serve, start } = createTestBed(simulator);
  const first = await serve();
  await first.stop();
  await markDamage(realDisk("none"), first.config.dataDir, "a segment is missing");
  const id = readDamageId(first.config.dataDir) ?? expect.unreachable();
  const refusing = await start({ ACCEPT_DATA_LOSS: "0".repeat(16) });
  await until(async () => expect((await refusing.request("GET /health")).text).toContain(id));
  await refusing.stop();
  await serve({ ACCEPT_DATA_LOSS: id });
});

test("STORE_MEMORY_QUOTA, STORE_DISK_QUOTA: writes beyond either quota are refused", async () => {
  const long = "x".repeat(mebibyte / 4);
  const memory = await createTestBed(simulator).serve({ STORE_MEMORY_QUOTA: "1MiB" });
  expect(await fill((nth) => memory.request("POST /v3/kv/put", toPut(nth + long)))).toBe(429);
  const disk = await createTestBed(simulator).serve({ STORE_DISK_QUOTA: "1MiB" });
  expect(await fill((nth) => disk.request("POST /v3/kv/put", toPut(`${nth}`, long)))).toBe(429);
});

test("STORE_ANONYMOUS_QUOTA, SERVICES: callers without a login can fill only that much of a service's tables", async () => {
  const node = await createTestBed(simulator).serveGuestBook({
    STORE_ANONYMOUS_QUOTA: "1MiB",
    ROOT_PASSWORD: "none",
  });
  const sign = (nth: number) => node.request(`PUT /guests/${nth}`);
  expect(await fill(sign)).toBe(409);
  expect((await sign(99)).body).toMatchObject({ code: "anonymous.full" });
});

test("SNAPSHOT_EVERY: a node writes a snapshot after that many entries, and restarts from it", async () => {
  const { serve } = createTestBed(simulator);
  const first = await serve({ SNAPSHOT_EVERY: "100" });
  await first.request("POST /v3/kv/put", toPut("k", "early"));
  for (let count = 0; count < 100; count += 1) await first.request("POST /increment");
  await until(() => expect(readSnapshot(first.config.dataDir)).not.toBeNull());
  await first.stop();
  const { body } = await (await serve()).request("POST /v3/kv/range", { key: btoa("k") });
  expect(body).toMatchObject({ kvs: [toPut("k", "early")] });
});

test("a lease that is not renewed expires, and its keys with it", async () => {
  const { serve, setClockSpeed } = createTestBed(simulator);
  const node = await serve();
  await node.request("POST /v3/lease/grant", { ID: 7, TTL: 5 });
  const put = await node.request("POST /v3/kv/put", { ...toPut("k"), lease: 7 });
  expect(put.status).toBe(200);
  setClockSpeed(8);
  await until(async () =>
    expect((await node.request("POST /v3/kv/range", { key: btoa("k") })).body).not.toHaveProperty(
      "kvs",
    ),
  );
});

test("a log that is cut before the last signed checkpoint blocks a cold start, until the loss is accepted once", async () => {
  const { serve, start } = createTestBed(simulator);
  const first = await serve({ CHECKPOINT_MS: "100" });
  const { dataDir } = first.config;
  await first.request("POST /v3/kv/put", toPut("cut here"));
  for (let count = 0; count < 30; count += 1) await first.request("POST /increment");
  const { lastIndex } = (await first.request("GET /status")).body as { lastIndex: number };
  await until(() => expect(findLostSignedIndex(dataDir, { index: lastIndex - 3 })).not.toBeNull());
  await first.stop();
  const segment = segmentPath(dataDir, listSegments(dataDir).at(-1) ?? 0);
  truncateSync(segment, readUnmasked(segment).indexOf("cut here"));

  const refusing = await start();
  const id = readDamageId(dataDir) ?? expect.unreachable();
  await until(async () => expect((await refusing.request("GET /health")).text).toContain(id));
  await refusing.stop();
  await (await serve({ ACCEPT_DATA_LOSS: id })).stop();
  await serve();
  expect(readDamageId(dataDir)).toBeNull();
});

test("/status counts the values of which no copy is left", async () => {
  const { serve } = createTestBed(simulator);
  const first = await serve({ SNAPSHOT_EVERY: "100" });
  const { dataDir } = first.config;
  await first.request("POST /v3/kv/put", toPut("k", "x".repeat(1_000)));
  await until(async () => {
    for (let count = 0; count < 50; count += 1) await first.request("POST /increment");
    expect(
      isManifest(readLog(dataDir, sha256Chain).stored?.snapshot.state ?? new Uint8Array()),
    ).toBe(true);
  });
  expect((await first.request("GET /status")).body).not.toHaveProperty("missingValues");
  await first.stop();
  for (const name of readdirSync(dataDir))
    if (name.endsWith(".values")) truncateSync(join(dataDir, name));
  const second = await serve();
  await until(async () =>
    expect((await second.request("GET /status")).body).toMatchObject({ missingValues: 1 }),
  );
});
