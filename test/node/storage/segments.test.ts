import { basename } from "node:path";
import { expect, test } from "vitest";
import { type Disk, realDisk } from "../../../node/src/storage/disk.ts";
import { spareName } from "../../../node/src/storage/segments.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { firstEntries, makeAppendWrite, openTestJournal } from "./sample.ts";

test("ending a segment for an erasure does not overwrite a segment that is just beginning", async () => {
  const real = realDisk("none");
  const openings: Promise<unknown>[] = [];
  let ending: Promise<number> | undefined;
  const disk: Disk = {
    ...real,
    open(...args) {
      const opening = real.open(...args);
      openings.push(opening);
      return opening;
    },
    async rename(from, to) {
      if (basename(from) === spareName) ending ??= journal.endSegment();
      await Promise.all(openings);
      await real.rename(from, to);
    },
  };
  const directory = temporaryFolder();
  const { journal } = await openTestJournal(directory, { disk });
  const entries = firstEntries(2);
  await journal.write([makeAppendWrite(entries)]);
  expect(await ending).toBe(2);
  await journal.close();
  const reopened = await openTestJournal(directory);
  expect(reopened.lines).toEqual([]);
  expect(reopened.journal.recovered.entries.map(({ hash }) => hash)).toEqual(
    entries.map(({ hash }) => hash),
  );
});
