/** A running node on a disk that is nearly full. Only the value files count against its free space. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { toPut } from "./request.ts";
import { createTestBed, until, useSimulator } from "./testBed.ts";

const reserveBytes = 100e6;
let roomBytes = 0;

vi.mock(import("../../../../node/src/storage/storeFiles/diskSpace.ts"), async (original) => ({
  ...(await original()),
  readDiskSpace: async (directory: string) => ({
    capacityBytes: 8 * reserveBytes,
    freeBytes: reserveBytes + roomBytes - measureValues(directory),
  }),
}));

const simulator = await useSimulator();

function measureValues(directory: string): number {
  return readdirSync(directory)
    .filter((name) => name.endsWith(".values"))
    .map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0)
    .reduce((sum, bytes) => sum + bytes, 0);
}

async function serveWithRoom(bytes: number) {
  roomBytes = bytes;
  const node = await createTestBed(simulator).serve();
  const put = async (key: string, valueBytes: number) =>
    (await node.request("POST /v3/kv/put", toPut(key, "v".repeat(valueBytes)))).status;
  return { node, put };
}

test("deleting a quarter of the keys frees a full disk, without any later write", async () => {
  const { node, put } = await serveWithRoom(1e9);
  for (let count = 0; count < 40; count += 1) await put(`${count % 4}/${count}`, 1e6);
  roomBytes = 35e6;
  await until(async () => expect(await put("small", 1)).toBe(429));
  await node.request("POST /v3/kv/deleterange", { key: btoa("0"), range_end: btoa("1") });
  await until(() => expect(measureValues(node.config.dataDir)).toBeLessThan(31e6));
  await until(async () => expect(await put("small", 1)).toBe(200));
});

test("overwriting one key is never refused, although its history would not fit", async () => {
  const { node, put } = await serveWithRoom(20e6);
  for (let count = 0; count < 60; count += 1) expect(await put("k", 1e6)).toBe(200);
  await until(() => expect(measureValues(node.config.dataDir)).toBeLessThan(20e6));
});
