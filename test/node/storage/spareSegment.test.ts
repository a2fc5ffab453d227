import { statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { origin } from "../../../node/src/consensus/state/log.ts";
import { realDisk } from "../../../node/src/storage/disk.ts";
import { createSpareSegment } from "../../../node/src/storage/spareSegment.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { faultyDisk } from "./faultyDisk.ts";
import {
  copyAsAfterCrash,
  entriesAfter,
  listSegments,
  makeAppendWrite,
  openTestJournal,
} from "./sample.ts";

const sizeBytes = 1_048_576 + 5;

test("a spare segment is preallocated in two writes while entries wait for it, and in small writes otherwise", async () => {
  const disk = faultyDisk(realDisk("none"));
  const path = join(temporaryFolder(), "spare");
  const spare = createSpareSegment(disk, path, sizeBytes);

  await (await spare.take()).file.close();
  expect(disk.writes).toHaveLength(2);
  expect(statSync(path).size).toBe(sizeBytes);

  spare.prepare();
  await spare.close();
  expect(disk.writes).toHaveLength(2 + 9);
});

test("segments get no zeros while the writes are large, and get them again soon after", async () => {
  const directory = temporaryFolder();
  const { journal } = await openTestJournal(directory, { segmentBytesMax: sizeBytes });
  const measureNewest = () => statSync(join(directory, listSegments(directory).at(-1) ?? "")).size;
  const large = entriesAfter(origin, 12, "a", 100_000);
  for (const entry of large) await journal.write([makeAppendWrite([entry])]);
  expect(measureNewest()).toBeLessThan(sizeBytes / 2);
  const crashed = await openTestJournal(copyAsAfterCrash(directory));
  expect(crashed.journal.recovered.entries.at(-1)?.hash).toBe(large.at(-1)?.hash);

  for (const entry of entriesAfter(large.at(-1) ?? origin, 70))
    await journal.write([makeAppendWrite([entry])]);
  expect(measureNewest()).toBe(sizeBytes);
});
