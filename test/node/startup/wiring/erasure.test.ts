/** A running node removes the history that a service has erased. */
import { appendFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { listSegments } from "../../../../node/src/storage/scan.ts";
import { listFilesWith } from "../../../support/searchFiles.ts";
import { createTestBed, type TestNode, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const SERVICES = join(import.meta.dirname, "../../../support/services/shredder.ts");
const mark = "Zq7-erased-mark";

async function store(node: TestNode, id: string, text: string) {
  const headers = { "idempotency-key": id, "content-type": "application/json" };
  return await node.request(`POST /notes/${id}`, { text }, { headers });
}

test("an erasure survives a restart, and reaches damaged files and the values that 0.7.0 kept in last-signed", async () => {
  const { serve, setClockSpeed } = createTestBed(simulator);
  const first = await serve({ SERVICES, CHECKPOINT_MS: "100" });
  const { dataDir } = first.config;
  await until(async () => expect((await store(first, "kept", "still here")).status).toBe(200));
  await store(first, mark, mark);
  const { lastIndex } = await first.status();
  await first.request("POST /increment");
  await until(async () =>
    expect((await first.request(`GET /receipts/${lastIndex}`)).status).toBe(200),
  );
  await first.stop();

  const withoutCheckpoints = { SERVICES, CHECKPOINT_MS: "3600000" };
  const second = await serve(withoutCheckpoints);
  expect((await second.request(`POST /notes/${mark}/shred`)).body).toEqual({ text: mark });
  await second.stop();
  writeFileSync(join(dataDir, "snapshot.damaged.2"), mark);
  appendFileSync(join(dataDir, "last-signed"), mark);

  const third = await serve(withoutCheckpoints);
  setClockSpeed(20);
  await until(() => expect(listFilesWith(dataDir, mark)).toEqual([]), 500);
  setClockSpeed(1);
  await third.stop();

  const fourth = await serve({ SERVICES });
  expect((await store(fourth, mark, "again")).body).toMatchObject({ code: "response.erased" });
  expect((await fourth.request(`POST /notes/${mark}/shred`)).body).toEqual({ text: null });
  expect((await fourth.request("POST /notes/kept/shred")).body).toEqual({ text: "still here" });
});

test("a service that erases every few seconds causes at most one snapshot a minute", async () => {
  const { serve, setClockSpeed } = createTestBed(simulator);
  const node = await serve({ SERVICES });
  const startMs = performance.now();
  setClockSpeed(30);
  await until(async () => {
    await node.request("POST /notes/a/shred");
    const purgeCount = node.lines.filter(({ sentence }) =>
      sentence.includes("without the erased history"),
    ).length;
    expect(purgeCount).toBeGreaterThanOrEqual(2);
  }, 100);
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(120_000);
});

test("an idle node whose segments are all purged still proves its keys, and restarts", async () => {
  const { serve, setClockSpeed } = createTestBed(simulator);
  const node = await serve({ SERVICES, CHECKPOINT_MS: "100" });
  await node.request("POST /v3/kv/put", { key: btoa("k") });
  await until(async () => expect((await node.request("POST /notes/a/shred")).status).toBe(200));
  setClockSpeed(20);
  await until(() => expect(listSegments(node.config.dataDir)).toEqual([]));
  setClockSpeed(1);
  expect((await node.request("GET /proof?key=k")).status).toBe(200);
  expect((await node.request("GET /log")).body).toMatchObject({
    entries: [{ kind: "mark" }, { kind: "checkpoint" }],
  });
  await node.stop();
  const restarted = await serve({ SERVICES });
  expect((await restarted.request("POST /v3/kv/range", { key: btoa("k") })).body).toHaveProperty(
    "kvs",
  );
});

test("a table that becomes private keeps its rows, and their public copies leave the history and the disk", async () => {
  const { serve, setClockSpeed } = createTestBed(simulator);
  const inFolder = (file: string) => ({ SERVICES: join(SERVICES, "..", file) });
  const publicKey = `dstack-cluster/lots/lots/${mark}`;
  const before = await serve(inFolder("lots.ts"));
  await until(async () => expect((await before.request(`PUT /lots/${mark}`)).status).toBe(204));
  const range = { key: btoa(publicKey) };
  const { revision } = Object((await before.request("POST /v3/kv/range", range)).body).header;
  await before.stop();
  const { dataDir } = before.config;
  expect(listFilesWith(dataDir, publicKey)).not.toEqual([]);

  const node = await serve(inFolder("lotsHidden.ts"));
  await until(async () => expect((await node.request("PUT /lots/new")).status).toBe(204));
  expect((await node.request("GET /lots")).body).toEqual({
    [mark]: { price: 1 },
    new: { price: 1 },
  });
  expect((await node.request("POST /v3/kv/range", range)).body).not.toHaveProperty("kvs");
  expect((await node.request("POST /v3/kv/range", { ...range, revision })).text).toContain(
    "compacted",
  );
  setClockSpeed(20);
  await until(() => expect(listFilesWith(dataDir, publicKey)).toEqual([]), 500);
  setClockSpeed(1);
  await node.stop();

  const earlier = await serve(inFolder("lots.ts"));
  expect((await earlier.request("GET /lots")).body).toMatchObject({ code: "rows.stranded" });
});
