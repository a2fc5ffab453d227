import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { service } from "../../../../node/src/framework/service.ts";
import { listFiles, measureFolder } from "../../../../node/src/lib/folderSize.ts";
import { createStrayCollector, strayMsMax } from "../../../../node/src/optional/content/strays.ts";
import { declareReports, fields } from "../../../../node/src/optional/content/table.ts";
import { computeCid } from "../../../../node/src/services/cid.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";

test("a file without a row is deleted after a day, unless the member only lagged", async () => {
  const content = service("strays", fields);
  const { uploaded } = declareReports(content);
  const cluster = inMemory([content]);
  const context = cluster.at(content, "member", async () => null);
  const { folder } = context;
  expect(await measureFolder(folder)).toBe(0);
  await mkdir(folder, { recursive: true });
  onTestFinished(() => rm(folder, { recursive: true }));
  const cid = await computeCid([Buffer.from("abc")]);
  for (const name of [cid, `${cid}.masked`, ".partial"]) await writeFile(join(folder, name), "abc");
  const row = { cid, bytes: 3, copies: 1, seconds: 60, isStrangers: false };
  const collect = createStrayCollector({
    ...context,
    catchUp: async () => cluster.report(uploaded, row),
  });
  await collect(0);
  await collect(strayMsMax - 1);
  expect(await measureFolder(folder)).toBe(9);
  await collect(strayMsMax);
  expect((await listFiles(folder)).toSorted()).toEqual([cid, `${cid}.masked`]);
});
