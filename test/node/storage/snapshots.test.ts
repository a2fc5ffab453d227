import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import { temporaryFolder } from "../../support/folders.ts";
import {
  firstEntries,
  flipBit,
  listDamagedFiles,
  listSegments,
  makeAppendWrite,
  makeTree,
  openTestJournal,
  promised,
  snapshotAt,
  writeJournal,
} from "./sample.ts";

test("a damaged snapshot loses the log, but the promised term is kept", async () => {
  const entries = firstEntries(20);
  const directory = await writeJournal(entries);
  const { journal } = await openTestJournal(directory);
  const snapshot = snapshotAt(entries[9] ?? expect.fail());
  await journal.write([
    { kind: "promise", promised: promised(7) },
    { kind: "snapshot", snapshot, keepAfter: 0 },
  ]);
  await journal.close();
  flipBit(join(directory, "snapshot"), 100);

  const lost = await openTestJournal(directory);
  expect(lost.journal.recovered).toEqual({
    promised: promised(7),
    snapshot: null,
    entries: [],
    damage: { id: expect.any(String), isAccepted: false },
  });
  expect(lost.lines).toMatchObject([
    { level: "error", sentence: expect.stringContaining("the snapshot is damaged") },
  ]);
  expect(lost.counted).toEqual(["journal_damaged_total"]);
  expect(listDamagedFiles(directory)).toContain("snapshot.damaged");
  await lost.journal.write([makeAppendWrite(entries)]);
  await lost.journal.close();
  expect((await openTestJournal(directory)).journal.recovered.entries).toEqual(entries);
});

test("segments that a snapshot has replaced are deleted whole", async () => {
  const entries = firstEntries(30);
  const directory = await writeJournal(entries);
  const names = listSegments(directory);
  const { journal } = await openTestJournal(directory);
  const snapshot = snapshotAt(entries[24] ?? expect.fail());
  await journal.write([{ kind: "snapshot", snapshot, keepAfter: 12 }]);
  await journal.close();

  expect(listSegments(directory)).toEqual(names.slice(4));
  const again = await openTestJournal(directory);
  expect(again.journal.recovered).toEqual({
    promised: null,
    snapshot,
    entries: entries.slice(25),
  });
});

test("a snapshot stores the superseded beginnings of its log", async () => {
  const directory = temporaryFolder();
  const { journal } = await openTestJournal(directory);
  const plain = snapshotAt(firstEntries(3)[2] ?? expect.fail());
  const snapshot = { ...plain, membership: { ...plain.membership, superseded: [plain.at.hash] } };
  await journal.write([{ kind: "install", snapshot }]);
  await journal.close();
  expect((await openTestJournal(directory)).journal.recovered.snapshot).toEqual(snapshot);
});

test("a state written in many pieces is read back unchanged", async () => {
  const directory = temporaryFolder();
  const { journal } = await openTestJournal(directory);
  const at = firstEntries(3)[2] ?? expect.fail();
  const state = new Uint8Array(3_500_001).map((_, index) => index * 7);
  await journal.write([{ kind: "install", snapshot: { ...snapshotAt(at), state } }]);
  await journal.close();
  const again = await openTestJournal(directory);
  expect(Buffer.from(again.journal.recovered.snapshot?.state ?? []).equals(state)).toBe(true);
});

/** Replaces the tree in a snapshot's file, with a length and a CRC that match. */
function withTree(path: string, tree: unknown): void {
  const bytes = readFileSync(path);
  const stateStart = 20 + bytes.readUInt32BE(16);
  const header: object = JSON.parse(bytes.toString("utf8", 20, stateStart));
  const json = Buffer.from(JSON.stringify({ ...header, tree }));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(json.length);
  const body = Buffer.concat([length, json, bytes.subarray(stateStart, -4)]);
  const crc = Buffer.alloc(4);
  crc.writeUInt32BE(crc32(body));
  writeFileSync(path, Buffer.concat([bytes.subarray(0, 16), body, crc]));
}

const at = firstEntries(10)[9] ?? expect.fail();
const root = "0".repeat(64);
test.for([
  { its: "missing", tree: undefined },
  { its: "for fewer entries", tree: makeTree(9) },
  { its: "missing a subtree", tree: { size: 10, roots: [root] } },
  { its: "one subtree too long", tree: { size: 10, roots: [root, root, root] } },
  { its: "not made of valid hashes", tree: { size: 10, roots: [root, "0".repeat(32)] } },
])("a snapshot whose Merkle tree is $its counts as damaged", async ({ tree }) => {
  const directory = temporaryFolder();
  const { journal } = await openTestJournal(directory);
  await journal.write([{ kind: "install", snapshot: snapshotAt(at) }]);
  await journal.close();
  const path = join(directory, "snapshot");
  const asWritten = readFileSync(path);
  withTree(path, makeTree(10));
  expect(readFileSync(path)).toEqual(asWritten);
  withTree(path, tree);

  const again = await openTestJournal(directory);
  expect(again.journal.recovered.snapshot).toBeNull();
  expect(again.counted).toEqual(["journal_damaged_total"]);
});
