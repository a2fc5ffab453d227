import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Journal } from "../../../node/src/runtime/ports.ts";
import { realDisk } from "../../../node/src/storage/disk.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { memoryDisk } from "../../support/memoryJournal.ts";
import { type FaultyDisk, faultyDisk } from "./faultyDisk.ts";
import { type JournalMaker, journalContract } from "./journal.contract.ts";
import {
  copyAsAfterCrash,
  entriesAfter,
  firstEntries,
  makeAppendWrite,
  openTestJournal,
} from "./sample.ts";

journalContract("the journal on a disk", () => onDisk("none"));
journalContract("the journal on a disk, synced", () => onDisk("fsync"));
journalContract("the journal in memory", () => {
  const disk = memoryDisk();
  return { open: async () => disk.open(), crash: async () => disk.crash() };
});

function onDisk(durability: "fsync" | "none"): JournalMaker {
  let directory = temporaryFolder();
  return {
    open: async (): Promise<Journal> => (await openTestJournal(directory, { durability })).journal,
    async crash() {
      directory = copyAsAfterCrash(directory);
    },
  };
}

test("calls in one turn of the event loop share one write", async () => {
  const { journal, disk } = await openCountingJournal();
  const calls = firstEntries(20).map((entry) => journal.write([makeAppendWrite([entry])]));
  await Promise.all(calls);
  expect(getFrameWrites(disk)).toHaveLength(1);
});

test("the duration of each write is measured once it is durable", async () => {
  const measured: string[] = [];
  const observe = (name: string) => measured.push(name);
  const { journal } = await openTestJournal(temporaryFolder(), { observe, durability: "fsync" });
  const entries = firstEntries(3);
  for (const entry of entries) await journal.write([makeAppendWrite([entry])]);
  expect(measured).toEqual(entries.map(() => "etcd_disk_wal_fsync_duration_seconds"));
});

test("calls that wait for a sync share the next one", async () => {
  const { journal, disk } = await openCountingJournal();
  const entries = firstEntries(41);
  const first = journal.write([makeAppendWrite(entries.slice(0, 1))]);
  // By the next turn the first call has started.
  await new Promise((resolve) => setImmediate(resolve));
  const others = entries.slice(1).map((entry) => journal.write([makeAppendWrite([entry])]));
  await Promise.all([first, ...others]);
  expect(getFrameWrites(disk)).toHaveLength(2);
});

test("the next segment is prepared while the present one still has room", async () => {
  const directory = temporaryFolder();
  const { journal } = await openTestJournal(directory, { segmentBytesMax: 10_000 });
  const entries = firstEntries(100);
  await journal.write([makeAppendWrite(entries.slice(0, 20))]);
  expect(existsSync(join(directory, "spare.segment"))).toBe(false);
  await journal.write([makeAppendWrite(entries.slice(20, 90))]);
  await expect.poll(() => statSync(join(directory, "spare.segment")).size).toBe(10_000);
});

async function openCountingJournal(): Promise<{ journal: Journal; disk: FaultyDisk }> {
  const disk = faultyDisk(realDisk("none"));
  const { journal } = await openTestJournal(temporaryFolder(), { disk, segmentBytesMax: 100_000 });
  return { journal, disk };
}

/** Prepared segments are written at their start, frames never are. */
function getFrameWrites(disk: FaultyDisk): readonly object[] {
  return disk.writes.filter(({ position }) => position > 0);
}

test("a batch larger than a segment, and an entry larger than a frame, are kept", async () => {
  const directory = temporaryFolder();
  const { journal } = await openTestJournal(directory, { segmentBytesMax: 100_000 });
  const entries = firstEntries(3);
  entries.push(...entriesAfter(entries[2] ?? expect.fail(), 5, "large", 1_500_000));
  const last = entries.at(-1) ?? expect.fail();
  entries.push(...entriesAfter(last, 5_000, "many", 500));
  await journal.write([makeAppendWrite(entries)]);
  await journal.close();
  const again = await openTestJournal(directory);
  expect(again.journal.recovered.entries.map(({ hash }) => hash)).toEqual(
    entries.map(({ hash }) => hash),
  );
});

test("a write that would leave a gap in the log is a broken invariant, and stops all further writes", async () => {
  const { journal } = await openTestJournal(temporaryFolder());
  const entries = firstEntries(5);
  const message = "entries follow index 2, the log ends at 0";
  await expect(journal.write([makeAppendWrite(entries.slice(2))])).rejects.toThrow(message);
  await expect(journal.write([makeAppendWrite(entries)])).rejects.toThrow(message);
});
