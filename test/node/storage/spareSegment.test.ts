import { statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { realDisk } from "../../../node/src/storage/disk.ts";
import { createSpareSegment } from "../../../node/src/storage/spareSegment.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { faultyDisk } from "./faultyDisk.ts";

const sizeBytes = 1_048_576 + 5;

test("a spare segment is preallocated in two writes while entries wait for it, and in small writes otherwise", async () => {
  const disk = faultyDisk(realDisk("none"));
  const path = join(temporaryFolder(), "spare");
  const spare = createSpareSegment(disk, path, sizeBytes);

  await (await spare.take()).close();
  expect(disk.writes).toHaveLength(2);
  expect(statSync(path).size).toBe(sizeBytes);

  spare.prepare();
  await spare.close();
  expect(disk.writes).toHaveLength(2 + 9);
});
