import { readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Write } from "../../../node/src/consensus/effect.ts";
import { encodeSignedMark } from "../../../node/src/runtime/backup/lastSignedFile.ts";
import { sha256Chain } from "../../../node/src/storage/digest.ts";
import { type Disk, realDisk } from "../../../node/src/storage/disk.ts";
import type { JournalOptions } from "../../../node/src/storage/journal.ts";
import { readLog } from "../../../node/src/storage/recovery.ts";
import { temporaryFolder } from "../../support/folders.ts";
import {
  entriesAfter,
  firstEntries,
  flipBit,
  listDamagedFiles,
  makeAppendWrite,
  openTestJournal,
  promised,
  snapshotAt,
} from "./sample.ts";

const entries = firstEntries(12);
const segment = (directory: string, sequence: number) =>
  join(directory, `0000000${sequence}.segment`);

/** Opens the journal, writes, and closes it. @returns the mark that it had when it was opened */
async function restart(
  directory: string,
  writes: readonly Write[] = [],
  options: Partial<JournalOptions> = {},
) {
  const { journal } = await openTestJournal(directory, options);
  for (const write of writes) await journal.write([write]);
  await journal.close();
  return journal.recovered.damage;
}

const logWrites: readonly Write[] = [
  { kind: "promise", promised: promised(2) },
  { kind: "promise", promised: promised(3) },
  ...entries.map((entry) => makeAppendWrite([entry])),
  { kind: "snapshot", snapshot: snapshotAt(entries[3] ?? expect.fail()), keepAfter: 4 },
];

/** Two promises, a snapshot at index 4, and segments 2 to 4 with three frames each. */
async function intactDirectory(): Promise<string> {
  const directory = temporaryFolder();
  await restart(directory, logWrites);
  return directory;
}

/** Writes the file `last-signed`. By default the signed entry is as old as all others. */
function sign(directory: string, index: number, timeMs = entries[0]?.timeMs ?? 0): void {
  const hash = `0x${"0".repeat(64)}` as const;
  const checkpoint = { beginning: hash, index, logRoot: hash, stateHash: hash };
  const bytes = encodeSignedMark({
    index,
    timeMs,
    certified: { chainId: 1, contract: `0x${"0".repeat(40)}`, checkpoint, signatures: [] },
    genesis: hash,
    block: 1,
  });
  writeFileSync(join(directory, "last-signed"), bytes);
}

const tearLastFrame = (directory: string) =>
  truncateSync(segment(directory, 4), statSync(segment(directory, 4)).size - 5);

const losses: Record<string, (directory: string) => void> = {
  "a flipped bit in a segment": (directory) => flipBit(segment(directory, 3), 100),
  "a flipped bit in a segment's header": (directory) => flipBit(segment(directory, 4), 20),
  "a flipped bit in the last frame": (directory) => flipBit(segment(directory, 4), 300),
  "garbage in each of the last two frames": (directory) => {
    const bytes = readFileSync(segment(directory, 4));
    writeFileSync(segment(directory, 4), bytes.fill(255, 180, 190).fill(255, 280, 290));
  },
  "a flipped bit in the snapshot": (directory) => flipBit(join(directory, "snapshot"), 100),
  "a flipped bit in the last promise": (directory) => flipBit(join(directory, "promises"), 4_130),
  "a missing first segment": (directory) => rmSync(segment(directory, 2)),
  "a missing segment in the middle": (directory) => rmSync(segment(directory, 3)),
  "a missing snapshot": (directory) => rmSync(join(directory, "snapshot")),
  "a signed frame that is cut short": (directory) => {
    sign(directory, 12);
    tearLastFrame(directory);
  },
  "a missing last segment with the signed entry": (directory) => {
    sign(directory, 10);
    rmSync(segment(directory, 4));
  },
  "the loss of a whole signed log with its snapshot": (directory) => {
    sign(directory, 2);
    rmSync(join(directory, "snapshot"));
    for (const sequence of [2, 3, 4]) rmSync(segment(directory, sequence));
  },
};

test.for(Object.entries(losses))(
  "3.10 %s marks the disk as damaged, across restarts, until the mark is cleared",
  async ([, applyDamage]) => {
    const directory = await intactDirectory();
    applyDamage(directory);

    const mark = await restart(directory);
    expect(mark).toEqual({ id: expect.stringMatching(/^[0-9a-f]{16}$/), isAccepted: false });
    expect(await restart(directory, [{ kind: "promise", promised: promised(4) }])).toEqual(mark);
    expect(await restart(directory, [{ kind: "clear-damage" }])).toEqual(mark);
    expect(await restart(directory)).toBeUndefined();
  },
);

const harmless: Record<string, (directory: string) => void> = {
  "a last frame that is cut short": tearLastFrame,
  "a torn write just after the signed entry": (directory) => {
    sign(directory, 11);
    tearLastFrame(directory);
  },
  "a signed entry that the snapshot has replaced": (directory) => sign(directory, 2),
  "a signed entry that 0.4.0 kept from before a cold start": (directory) => sign(directory, 20, 1),
  "a flipped bit in the signed index": (directory) => {
    sign(directory, 12);
    const path = join(directory, "last-signed");
    writeFileSync(path, readFileSync(path, "latin1").replace(":12,", ":32,"), "latin1");
  },
  "a damaged promise that a later one has replaced": (directory) =>
    flipBit(join(directory, "promises"), 34),
};

test.for(Object.entries(harmless))(
  "%s does not mark the disk as damaged",
  async ([, applyDamage]) => {
    const directory = await intactDirectory();
    applyDamage(directory);
    expect(await restart(directory)).toBeUndefined();
  },
);

test.for(["a flipped bit in a segment", "a flipped bit in the snapshot"])(
  "after %s, recovery changes nothing before the damage mark is durable",
  async (loss) => {
    const directory = await intactDirectory();
    losses[loss]?.(directory);
    const full = Object.assign(new Error("no space left"), { code: "ENOSPC", syscall: "open" });
    const disk: Disk = { ...realDisk("none"), open: () => Promise.reject(full) };

    await expect(restart(directory, [], { disk })).rejects.toMatchObject({
      fault: { code: "storage.unusable" },
    });
    expect(listDamagedFiles(directory)).toEqual([]);
    expect(await restart(directory)).toBeDefined();
  },
);

test("an accepted damage id does not cover further damage", async () => {
  const directory = await intactDirectory();
  flipBit(segment(directory, 4), 100);
  const { id } = (await restart(directory)) ?? expect.fail();
  const accepting = { acceptedDamageIds: [id] };
  expect(await restart(directory, [], accepting)).toEqual({ id, isAccepted: true });
  expect(await restart(directory)).toEqual({ id, isAccepted: false });

  flipBit(segment(directory, 3), 100);
  expect(await restart(directory, [], accepting)).toMatchObject({ isAccepted: false });
});

test("an accepted damage id does not cover the same damage after a rejoin", async () => {
  const directory = await intactDirectory();
  flipBit(join(directory, "snapshot"), 100);
  const { id } =
    (await restart(directory, [...logWrites, { kind: "clear-damage" }])) ?? expect.fail();

  flipBit(join(directory, "snapshot"), 100);
  const mark = await restart(directory, [], { acceptedDamageIds: [id] });
  expect(mark).toMatchObject({ isAccepted: false });
});

const otherEntry = entriesAfter(entries[5] ?? expect.fail(), 1, "b")[0] ?? expect.fail();

test.for<Write>([
  makeAppendWrite([otherEntry]),
  { kind: "install", snapshot: snapshotAt(otherEntry) },
])(
  "a write of the kind $kind that replaces the signed entry does not mark the disk",
  async (write) => {
    const directory = await intactDirectory();
    sign(directory, 12);
    await restart(directory, [write]);
    expect(await restart(directory)).toBeUndefined();
  },
);

test("the signed entry still reveals a loss after later entries were replaced, also to a reader", async () => {
  const directory = await intactDirectory();
  sign(directory, 10);
  await restart(directory, [{ kind: "entries", after: 10, entries: [] }]);
  for (const sequence of [4, 5]) rmSync(segment(directory, sequence));
  expect(readLog(directory, sha256Chain).damage).toContain("last-signed names entry 10");
  expect(await restart(directory)).toBeDefined();
});
