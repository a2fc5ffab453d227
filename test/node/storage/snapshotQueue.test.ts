/** A journal whose disk has room for entries and small snapshots, but not for large snapshots. */
import { expect, test } from "vitest";
import { origin } from "../../../node/src/consensus/state/log.ts";
import { realDisk } from "../../../node/src/storage/disk.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { faultyDisk } from "./faultyDisk.ts";
import { entriesAfter, makeAppendWrite, openTestJournal, snapshotAt } from "./sample.ts";

const mebibyte = 1_048_576;
const entries = entriesAfter(origin, 30);
const makeSnapshot = (index: number, bytes: number) =>
  snapshotAt(entries[index - 1] ?? expect.fail(), bytes);

/** The journal holds 20 entries, and a snapshot at index 10 waits for room. */
async function nearlyFull() {
  const disk = faultyDisk(realDisk("none"));
  const directory = temporaryFolder();
  const { journal, lines } = await openTestJournal(directory, { disk });
  await journal.write([makeAppendWrite(entries.slice(0, 20))]);
  const strikes = (path: string, at: number) => path.endsWith("snapshot.new") && at > mebibyte;
  disk.fail({ code: "ENOSPC", arrivingBytes: 0, strikes });
  const takeSnapshot = (index: number, bytes: number) =>
    journal.write([{ kind: "snapshot", snapshot: makeSnapshot(index, bytes), keepAfter: index }]);
  const waiting = takeSnapshot(10, 2 * mebibyte);
  await expect.poll(() => journal.health().ok, { interval: 5 }).toBe(false);
  async function reopen() {
    await journal.close();
    return (await openTestJournal(directory)).journal.recovered;
  }
  return { disk, journal, lines, waiting, takeSnapshot, reopen };
}

test("a snapshot that fits on the disk does not wait behind an older snapshot that does not fit", async () => {
  const { journal, takeSnapshot, reopen } = await nearlyFull();
  await takeSnapshot(20, 100);
  expect(journal.health()).toEqual({ ok: true });
  expect((await reopen()).snapshot).toEqual(makeSnapshot(20, 100));
});

test("only the newest snapshot waits for disk space", async () => {
  const { disk, lines, waiting, takeSnapshot, reopen } = await nearlyFull();
  const older = [waiting, takeSnapshot(12, 2 * mebibyte), takeSnapshot(14, 2 * mebibyte)];
  const newest = takeSnapshot(16, 2 * mebibyte);
  await Promise.all(older);
  disk.heal();
  await newest;
  expect((await reopen()).snapshot?.at.index).toBe(16);
  expect(lines.map(({ level }) => level)).toEqual(["error", "info"]);
});

test("a snapshot from the leader does not wait behind a local snapshot that does not fit on the disk", async () => {
  const { journal, reopen } = await nearlyFull();
  await journal.write([{ kind: "install", snapshot: makeSnapshot(30, 100) }]);
  expect(journal.health()).toEqual({ ok: true });
  expect((await reopen()).snapshot).toEqual(makeSnapshot(30, 100));
});

test("the disk stays unhealthy, and is logged once, while entries fit but a snapshot does not", async () => {
  const { disk, journal, lines, waiting } = await nearlyFull();
  for (const entry of entries.slice(20)) {
    await journal.write([makeAppendWrite([entry])]);
    expect(journal.health().ok).toBe(false);
  }
  disk.heal();
  await waiting;
  expect(lines.map(({ level }) => level)).toEqual(["error", "info"]);
});
