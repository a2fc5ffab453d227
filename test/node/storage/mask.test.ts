import { createHmac } from "node:crypto";
import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { decodeSignedMark } from "../../../node/src/runtime/backup/lastSignedFile.ts";
import { encodeRaiseVersion, masksVersion } from "../../../node/src/stateMachine/clusterVersion.ts";
import { openLastSignedFile } from "../../../node/src/storage/lastSignedFile.ts";
import { applyMask } from "../../../node/src/storage/mask.ts";
import { listSegments as listSequences, readHeader } from "../../../node/src/storage/scan.ts";
import { openDiskMember, runSteps } from "../../support/diskMember.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { listAllFiles, readUnmasked } from "../../support/searchFiles.ts";
import {
  entriesAfter,
  entriesWithRaise,
  flipBit,
  makeAppendWrite,
  openTestJournal,
  snapshotAt,
} from "./sample.ts";
import { makeValue, openMember, restart } from "./storeFiles/member.ts";

const listMasked = (directory: string) =>
  listSequences(directory).map((sequence) => readHeader(directory, sequence)?.isMasked);
const isReadable = (directory: string, text: string) =>
  listAllFiles(directory).some(
    (path) => !path.endsWith("lock") && readFileSync(path).includes(text),
  );
const large = { segmentBytesMax: 65_536 };

test("a mask does not repeat between pieces or nonces", () => {
  const [key, first, second] = [Buffer.alloc(16, 1), Buffer.alloc(200_000), Buffer.alloc(32)];
  applyMask(first, key);
  applyMask(second, key, 1);
  expect(first.lastIndexOf(first.subarray(0, 16))).toBe(0);
  expect(first.includes(second.subarray(0, 16))).toBe(false);
  expect(first.includes(Buffer.alloc(16))).toBe(false);
});

test.each([
  [masksVersion - 1, [false, false]],
  [masksVersion, [false, true, true]],
])(
  "after an unapplied entry with cluster version %i, and after a restart, the masked segments are %j",
  async (version, masked) => {
    const directory = temporaryFolder();
    const entries = entriesWithRaise(6, 3, version);
    const { journal } = await openTestJournal(directory, large);
    await journal.write([makeAppendWrite(entries.slice(0, 2))]);
    await journal.write([makeAppendWrite(entries.slice(2, 5))]);
    await journal.close();
    const second = await openTestJournal(directory, large);
    await second.journal.write([makeAppendWrite(entries.slice(5))]);
    await second.journal.close();
    expect(listMasked(directory)).toEqual(masked);
    expect(isReadable(directory, "later")).toBe(version < masksVersion);
    expect((await openTestJournal(directory)).journal.recovered.entries).toEqual(entries);
  },
);

test.each([
  ["is skipped if the snapshot covers it", 5, 6, false],
  ["ends the log and marks the disk otherwise", 1, 2, true],
])("damage to a masked frame %s", async (_, snapshotIndex, lastIndex, isMarked) => {
  const directory = temporaryFolder();
  const entries = entriesWithRaise(6, 1);
  const { journal } = await openTestJournal(directory, large);
  for (const entry of entries) await journal.write([makeAppendWrite([entry])]);
  const snapshot = snapshotAt(entries[snapshotIndex - 1] ?? expect.fail());
  await journal.write([{ kind: "snapshot", snapshot, keepAfter: 0 }]);
  await journal.close();
  const path = join(directory, "00000001.segment");
  flipBit(path, readUnmasked(path).indexOf("later3"));
  const { recovered } = (await openTestJournal(directory)).journal;
  expect(recovered.entries).toEqual(entries.slice(snapshotIndex, lastIndex));
  expect(recovered.damage !== undefined).toBe(isMarked);
});

test("the first snapshot with masks replaces the whole index, and later ones extend it", async () => {
  const member = await openMember({ version: masksVersion - 1 });
  for (let key = 0; key < 20; key += 1) await member.put(`old${key}`, "short");
  await member.compact();
  await member.snapshot();
  expect(isReadable(member.directory, "old7")).toBe(true);
  await member.execute(encodeRaiseVersion(masksVersion));
  await member.snapshot();
  await member.put("new", "short");
  const restarted = await restart(member);
  restarted.files.maintain(restarted.machine.store());
  await expect.poll(() => restarted.list(".index").length).toBe(2);
  expect(isReadable(member.directory, "short")).toBe(false);
  expect([await restarted.read("old7"), await restarted.read("new")]).toEqual(["short", "short"]);
});

test("a member that installs a masked snapshot masks its copy and its log, also after a restart", async () => {
  const [leader, follower] = [await openMember({ version: masksVersion }), await openMember()];
  await leader.put("name", makeValue("large"));
  await leader.put("other", "short");
  const sent = await leader.snapshot();
  await follower.files.fetch(sent, leader.files.readPiece);
  const snapshot = follower.localize(sent);
  const entries = entriesAfter(snapshot.at, 2, "later");
  await follower.journal.write([
    { kind: "install", snapshot },
    makeAppendWrite(entries.slice(0, 1)),
  ]);
  await follower.journal.close();
  const restarted = await openMember({ directory: follower.directory });
  await restarted.journal.write([makeAppendWrite(entries.slice(1))]);
  expect(await restarted.read("name")).toBe(makeValue("large"));
  expect(await restarted.read("other")).toBe("short");
  for (const text of ["short", "later"]) expect(isReadable(follower.directory, text)).toBe(false);
});

test.each([
  [masksVersion - 1, true],
  [masksVersion, false],
])(
  "a snapshot of cluster version %i has a seal that 0.6.0 accepts: %s",
  async (version, isAccepted) => {
    const sealKey = Buffer.alloc(32, 7);
    const { at, state } = await (await openMember({ version, sealKey })).snapshot();
    const expectedByRelease = createHmac("sha256", sealKey)
      .update(`3 ${at.index} ${at.term} ${at.hash}\n`)
      .update(state.subarray(33))
      .digest();
    expect(expectedByRelease.equals(state.subarray(1, 33))).toBe(isAccepted);
  },
);

test("the frozen files of journal 5 open with the state hash that their last-signed names", async () => {
  const directory = temporaryFolder();
  cpSync(join(import.meta.dirname, "../released/journal-5"), directory, { recursive: true });
  const signed = decodeSignedMark(openLastSignedFile(directory).read() ?? expect.fail());
  const { machine, lines, recovered } = await openDiskMember(directory);
  expect(lines).toEqual([]);
  expect(recovered.entries).toHaveLength(2);
  await runSteps(machine.buildTree());
  const stateHash = Buffer.from(await runSteps(machine.hash()), "latin1").toString("hex");
  expect(`0x${stateHash}`).toBe(signed?.certified.checkpoint.stateHash);
});
