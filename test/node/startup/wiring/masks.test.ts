/** A file system that compresses must not show a host whether a guess matches a secret. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { basename, extname, join } from "node:path";
import { deflateRawSync } from "node:zlib";
import { expect, test } from "vitest";
import { listAllFiles, readUnmasked } from "../../../support/searchFiles.ts";
import { createTestBed, type TestNode, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const SERVICES = join(import.meta.dirname, "../../../support/services/shredder.ts");
const makeText = () => randomBytes(3_000).toString("hex");
const getKind = (path: string) => extname(path) || basename(path);

/** The text gets into a private row, a timer and a stored response, and the id into their keys. */
async function store(node: TestNode, id: string, text: string): Promise<void> {
  const headers = { "idempotency-key": id, "content-type": "application/json" };
  await until(async () =>
    expect((await node.request(`POST /notes/${id}`, { text }, { headers })).status).toBe(200),
  );
}

test.each(["right", "wrong"])(
  "after writes, a snapshot and a restart, no file shows private data or shrinks with a %s guess",
  async (outcome) => {
    const { serve } = createTestBed(simulator);
    const secret = makeText();
    const guess = outcome === "right" ? secret : makeText();
    const first = await serve({ SERVICES, CHECKPOINT_MS: "100" });
    const { dataDir } = first.config;
    await store(first, "name-of-secret", secret);
    await store(first, "name-of-guess", guess);
    // The log's last entry may be a checkpoint, for which an idle member gets no receipt.
    const { index } = (await first.request("POST /increment")).body as { index: number };
    await until(async () =>
      expect((await first.request(`GET /receipts/${index}`)).status).toBe(200),
    );
    await first.stop();

    const withoutCheckpoints = { SERVICES, CHECKPOINT_MS: "3600000" };
    const second = await serve({ ...withoutCheckpoints, SNAPSHOT_EVERY: "100" });
    await until(async () => {
      await Promise.all(Array.from({ length: 20 }, () => second.request("POST /increment")));
      expect(listAllFiles(dataDir).map(getKind)).toContain("snapshot");
    });
    await second.stop();
    const third = await serve(withoutCheckpoints);
    expect((await third.request("POST /notes/name-of-secret/shred")).body).toEqual({
      text: secret,
    });
    await store(third, "name-of-later-guess", guess);
    await third.stop();

    const files = listAllFiles(dataDir);
    const withSecret = files.filter((path) => readUnmasked(path).includes(secret));
    expect(new Set(withSecret.map(getKind))).toEqual(new Set([".segment", ".index"]));
    for (const path of files)
      for (const text of [secret, guess, "name-of-"])
        expect(readFileSync(path).includes(text), path).toBe(false);
    // Unmasked, each copy of a text would shrink by 3,000 bytes, and a right guess by 6,000.
    for (const path of withSecret) {
      const bytes = readFileSync(path);
      expect(bytes.length - deflateRawSync(bytes).length, path).toBeLessThan(1_000);
    }
    expect(readFileSync(join(dataDir, "snapshot")).includes(".index")).toBe(false);
  },
);

test("no file shows a large value", async () => {
  const node = await createTestBed(simulator).serve({ SERVICES_ON: "all" });
  const { dataDir } = node.config;
  await until(async () =>
    expect((await node.request("GET /metrics")).text).toMatch(/^dstack_cluster_version\S* 9$/m),
  );
  const text = makeText();
  // The second value fills the block of the first, which is then written.
  const value = btoa(text.repeat(100));
  for (const key of ["a", "b"].map(btoa))
    expect((await node.request("POST /v3/kv/put", { key, value })).status).toBe(200);
  await node.stop();

  const files = listAllFiles(dataDir);
  const withText = files.filter((path) => readUnmasked(path).includes(text));
  expect(new Set(withText.map(getKind))).toEqual(new Set([".segment", ".values"]));
  for (const path of files) expect(readFileSync(path).includes(text), path).toBe(false);
});
