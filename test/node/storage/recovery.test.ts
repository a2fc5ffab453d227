import { mkdirSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import { readSegmentHeader } from "../../../node/src/storage/format.ts";
import { encodeFrame, frameBytes, type Run, sealFrame } from "../../../node/src/storage/frame.ts";
import { temporaryFolder } from "../../support/folders.ts";
import {
  entriesAfter,
  firstEntries,
  flipBit,
  listDamagedFiles,
  listSegments,
  makeAppendWrite,
  openTestJournal,
  snapshotAt,
  writeJournal,
} from "./sample.ts";

test("a torn tail is truncated and logged, and the log continues from there", async () => {
  const entries = firstEntries(11);
  const directory = await writeJournal(entries);
  const last = join(directory, listSegments(directory).at(-1) ?? "none");
  const lengthBytes = statSync(last).size;
  truncateSync(last, lengthBytes - 5);

  const torn = await openTestJournal(directory);
  expect(torn.journal.recovered.entries).toEqual(entries.slice(0, 10));
  expect(torn.counted).toEqual([]);
  expect(torn.lines).toMatchObject([
    { level: "warn", fields: { file: last, reason: expect.stringContaining("shorter") } },
  ]);
  await torn.journal.write([makeAppendWrite(entries.slice(10))]);
  await torn.journal.close();

  const whole = await openTestJournal(directory);
  expect(whole.journal.recovered.entries).toEqual(entries);
  expect(whole.lines).toEqual([]);
});

test("a segment that holds only a torn write is removed", async () => {
  const entries = firstEntries(4);
  const directory = await writeJournal(entries);
  truncateSync(join(directory, "00000002.segment"), 32 + 20);

  const torn = await openTestJournal(directory);
  expect(torn.journal.recovered.entries).toEqual(entries.slice(0, 3));
  expect(torn.lines).toMatchObject([{ level: "warn" }]);
  await torn.journal.close();
  expect((await openTestJournal(directory)).lines).toEqual([]);
});

test("a torn tail before preallocated space is also truncated", async () => {
  const entries = firstEntries(3);
  const directory = await writeJournal(entries);
  const [only = "none"] = listSegments(directory);
  const path = join(directory, only);
  const bytes = readFileSync(path);
  bytes.fill(0, bytes.length - 40);
  writeFileSync(path, Buffer.concat([bytes, Buffer.alloc(500)]));

  const { journal, lines, counted } = await openTestJournal(directory);
  expect(journal.recovered.entries).toEqual(entries.slice(0, 2));
  expect(lines).toMatchObject([{ level: "warn" }]);
  expect(counted).toEqual([]);
});

test("a flipped bit in the middle of the log loses the entries from there on, and the damaged files are kept under other names", async () => {
  const entries = firstEntries(20);
  const directory = await writeJournal(entries);
  const names = listSegments(directory);
  expect(names.length).toBeGreaterThan(4);
  const second = join(directory, names[1] ?? "none");
  const before = readFileSync(second);
  const inSecondFrame = 32 + 12 + 10 + 36 + 39 + 30;
  flipBit(second, inSecondFrame);

  const { journal, lines, counted } = await openTestJournal(directory);
  const kept = journal.recovered.entries;
  expect(kept).toEqual(entries.slice(0, kept.length));
  expect(kept).toHaveLength(4);
  expect(counted).toEqual(["journal_damaged_total"]);
  const crc: unknown = expect.any(Number);
  expect(lines).toMatchObject([
    {
      level: "error",
      fields: { file: second, offset: 32 + 97, expectedCrc: crc, actualCrc: crc },
    },
  ]);
  expect(listDamagedFiles(directory)).toEqual(names.slice(1).map((name) => `${name}.damaged`));
  expect(statSync(`${second}.damaged`).size).toBe(before.length);
  await journal.close();

  const again = await openTestJournal(directory);
  expect(again.journal.recovered.entries).toEqual(kept);
  expect(again.lines).toEqual([]);
});

test("a damaged frame followed by intact ones in the last segment is not a torn tail", async () => {
  const entries = firstEntries(3);
  const directory = await writeJournal(entries);
  const path = join(directory, listSegments(directory)[0] ?? "none");
  flipBit(path, 32 + 97 + 50);

  const { journal, counted } = await openTestJournal(directory);
  expect(journal.recovered.entries).toEqual(entries.slice(0, 1));
  expect(counted).toEqual(["journal_damaged_total"]);
  expect(listDamagedFiles(directory)).toHaveLength(1);
});

test("a missing segment loses all later entries", async () => {
  const entries = firstEntries(20);
  const directory = await writeJournal(entries);
  const names = listSegments(directory);
  rmSync(join(directory, names[2] ?? "none"));

  const { journal, lines, counted } = await openTestJournal(directory);
  const kept = journal.recovered.entries;
  expect(kept).toEqual(entries.slice(0, 6));
  expect(lines).toMatchObject([{ fields: { reason: "segment 3 is missing before it" } }]);
  expect(counted).toEqual(["journal_damaged_total"]);
});

test("a frame that is missing at the end of an earlier segment is detected", async () => {
  const entries = firstEntries(20);
  const directory = await writeJournal(entries);
  const first = join(directory, listSegments(directory)[0] ?? "none");
  const lengthBytes = statSync(first).size;
  truncateSync(first, 32 + 97);

  const { journal, lines, counted } = await openTestJournal(directory);
  expect(journal.recovered.entries).toEqual(entries.slice(0, 1));
  const reason = `frames should end at byte ${lengthBytes}`;
  expect(lines).toMatchObject([{ fields: { file: first, offset: 32 + 97, reason } }]);
  expect(counted).toEqual(["journal_damaged_total"]);
});

const [first, second, third] = firstEntries(3);
if (first === undefined || second === undefined || third === undefined) expect.fail();
const forgeries: { run: Run<Entry>; reason: string }[] = [
  {
    run: { after: 2, entries: [{ ...third, hash: first.hash }] },
    reason: `entry 3 does not chain: hash ${third.hash}, expected ${first.hash}`,
  },
  {
    run: { after: 2, entries: entriesAfter({ ...second, index: 5 }, 1) },
    reason: "entry 3 is not at its expected position",
  },
  {
    run: { after: 2, entries: [{ ...third, bytes: new Uint8Array([9, 9]) }] },
    reason: "entry 3 is not at",
  },
  { run: { after: 4, entries: firstEntries(5).slice(4) }, reason: "entries after 2 are missing" },
];
test.for(forgeries)(
  "a frame counts as damaged despite a valid CRC when $reason",
  async (forged) => {
    const directory = await writeJournal([first, second]);
    const path = join(directory, "00000001.segment");
    const bytes = readFileSync(path);
    const frame = Buffer.alloc(frameBytes([forged.run]));
    encodeFrame(frame, [forged.run]);
    sealFrame(frame, readSegmentHeader(bytes, path)?.marker ?? expect.fail());
    writeFileSync(path, Buffer.concat([bytes, frame]));

    const { journal, lines, counted } = await openTestJournal(directory);
    expect(journal.recovered.entries).toEqual([first, second]);
    const reason: unknown = expect.stringContaining(forged.reason);
    expect(lines).toMatchObject([{ level: "error", fields: { offset: bytes.length, reason } }]);
    expect(counted).toEqual(["journal_damaged_total"]);
  },
);

test("truncating a damaged log does not restore overwritten entries that follow the snapshot", async () => {
  const old = firstEntries(12, "old");
  const fork = old[4] ?? expect.fail();
  const replacing = entriesAfter(fork, 4, "new");
  const at = replacing[2] ?? expect.fail();
  const directory = temporaryFolder();
  const { journal } = await openTestJournal(directory, { segmentBytesMax: 100_000 });
  for (const entry of old) await journal.write([makeAppendWrite([entry])]);
  await journal.write([makeAppendWrite(replacing)]);
  await journal.write([{ kind: "snapshot", snapshot: snapshotAt(at), keepAfter: 0 }]);
  await journal.close();
  const path = join(directory, listSegments(directory)[0] ?? "none");
  flipBit(path, statSync(path).size - 20);

  const again = await openTestJournal(directory);
  expect(again.journal.recovered).toMatchObject({ snapshot: { at: { index: 8 } }, entries: [] });
});

test("a file that cannot be read at all is named in the error, and nothing is changed", async () => {
  const directory = await writeJournal(firstEntries(4));
  const path = join(directory, "00000002.segment");
  const kept = readFileSync(path);
  const expectNamed = async () => {
    await expect(openTestJournal(directory)).rejects.toMatchObject({
      fault: { code: "storage.unusable", path },
      message: expect.stringContaining(path),
    });
  };
  // A sparse file takes no space.
  truncateSync(path, 3 * 2 ** 30);
  await expectNamed();
  rmSync(path);
  mkdirSync(path);
  await expectNamed();

  rmSync(path, { recursive: true });
  writeFileSync(path, kept);
  expect((await openTestJournal(directory)).journal.recovered.entries).toEqual(firstEntries(4));
});

test.each([
  { covered: 6, kept: 9, isMarked: false },
  { covered: 4, kept: 4, isMarked: true },
])(
  "damage to entry 5 with a snapshot at $covered keeps the log up to $kept",
  async ({ covered, kept, isMarked }) => {
    const entries = firstEntries(9);
    const directory = await writeJournal(entries);
    const { journal } = await openTestJournal(directory);
    const snapshot = snapshotAt(entries[covered - 1] ?? expect.unreachable());
    await journal.write([{ kind: "snapshot", snapshot, keepAfter: 0 }]);
    await journal.close();
    const second = join(directory, "00000002.segment");
    flipBit(second, readFileSync(second).indexOf(entries[4]?.bytes ?? expect.unreachable()));

    // Recovery must give the same result at the next start.
    for (let start = 0; start < 2; start += 1) {
      const { journal: opened } = await openTestJournal(directory);
      expect(opened.recovered.entries).toEqual(entries.slice(covered, kept));
      expect(opened.recovered.damage !== undefined).toBe(isMarked);
      await opened.close();
    }
  },
);

test("a stray copy of an old frame after damage does not hide the loss of later entries", async () => {
  const entries = firstEntries(3);
  const directory = await writeJournal(entries);
  const { journal } = await openTestJournal(directory);
  const snapshot = snapshotAt(entries[0] ?? expect.unreachable());
  await journal.write([{ kind: "snapshot", snapshot, keepAfter: 0 }]);
  await journal.close();
  const path = join(directory, "00000001.segment");
  const bytes = readFileSync(path);
  const firstFrame = bytes.subarray(
    32,
    32 + frameBytes([{ after: 0, entries: entries.slice(0, 1) }]),
  );
  writeFileSync(path, Buffer.concat([bytes.subarray(0, -10), firstFrame]));

  const { recovered } = (await openTestJournal(directory)).journal;
  expect(recovered.entries).toEqual(entries.slice(1, 2));
  expect(recovered.damage).toBeDefined();
});
