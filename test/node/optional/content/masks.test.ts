/** A file system that compresses must not show a host what an upload contains. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { basename, extname } from "node:path";
import { expect, test } from "vitest";
import { listAllFiles, readUnmasked } from "../../../support/searchFiles.ts";
import { createTestBed, until, useSimulator } from "../../startup/wiring/testBed.ts";

const simulator = await useSimulator();
const makeText = () => randomBytes(3_000).toString("hex");
const getKind = (path: string) => extname(path) || basename(path);

test("no file shows an upload", async () => {
  const node = await createTestBed(simulator).serve({ SERVICES_ON: "all" });
  const { dataDir } = node.config;
  await until(async () =>
    expect((await node.request("GET /metrics")).text).toMatch(/^dstack_cluster_version\S* 9$/m),
  );
  const text = makeText();
  expect((await node.request("POST /api/v1/content", { text })).status).toBe(200);
  await node.stop();

  const files = listAllFiles(dataDir);
  const withText = files.filter((path) => readUnmasked(path).includes(text));
  expect(new Set(withText.map(getKind))).toEqual(new Set([".masked"]));
  for (const path of files) expect(readFileSync(path).includes(text), path).toBe(false);
});
