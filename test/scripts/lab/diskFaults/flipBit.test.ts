import { cpSync, readdirSync, writeFileSync } from "node:fs";
import { extname, join } from "node:path";
import { expect, test } from "vitest";
import { flipBit } from "../../../../scripts/lab/diskFaults/flipBit.ts";
import { createRandom } from "../../../../scripts/lib/random.ts";
import { firstEntries, openTestJournal, writeJournal } from "../../../node/storage/sample.ts";
import { temporaryFolder } from "../../../support/folders.ts";

test.for([1, 2, 3, 4, 5])("a flipped bit hits data that the node needs (seed %i)", async (seed) => {
  const folder = await writeJournal(firstEntries(10));
  expect(await flipBit(folder, createRandom(seed))).toMatch(/^byte \d+ of \d+\.segment$/);
  const { journal } = await openTestJournal(folder);
  expect(journal.recovered.entries.length).toBeLessThan(10);
});

test("the files that earlier flips damaged are deleted", async () => {
  const folder = await writeJournal(firstEntries(1));
  const before = readdirSync(folder);
  for (const name of ["00000001.segment.damaged", "snapshot.damaged.2"]) {
    writeFileSync(join(folder, name), "old");
  }
  await flipBit(folder, createRandom(1));
  expect(readdirSync(folder)).toEqual(before);
});

test("bit flips hit the log, the snapshot, the index and the value files", async () => {
  const folder = temporaryFolder();
  cpSync(join(import.meta.dirname, "../../../node/released/state-3"), folder, { recursive: true });
  writeFileSync(join(folder, `${"0".repeat(24)}.values`), "");
  const random = createRandom(1);
  const kinds = new Set<string>();
  for (let flips = 0; flips < 40; flips += 1) kinds.add(extname(await flipBit(folder, random)));
  expect([...kinds].sort()).toEqual(["", ".index", ".segment", ".values"]);
});

test("a folder without a log is refused", async () => {
  await expect(flipBit(temporaryFolder(), createRandom(1))).rejects.toThrow(
    "neither a segment nor",
  );
});
