/**
 * Whatever happens to the files of a data directory, a journal that opens contains only what was written, in the same
 * order, or nothing. If it opens, it can be written to again.
 */
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Entry } from "../../../node/src/consensus/state/entry.ts";
import { origin } from "../../../node/src/consensus/state/log.ts";
import type { Journal, Recovered } from "../../../node/src/runtime/ports.ts";
import { sha256Chain } from "../../../node/src/storage/digest.ts";
import { StorageError } from "../../../node/src/storage/faults.ts";
import { openJournal } from "../../../node/src/storage/journal.ts";
import {
  createRecordingLog,
  entriesAfter,
  entriesWithRaise,
  firstEntries,
  makeAppendWrite,
  promised,
  snapshotAt,
} from "../../node/storage/sample.ts";
import { type ByteMutation, byteMutations, mutateBytes } from "../support/mutations.ts";
import { runs } from "../support/runs.ts";

type Opened = {
  readonly journal: Journal;
  readonly lines: readonly { readonly level: string; readonly fields: object }[];
  readonly counted: readonly string[];
};

async function open(directory: string): Promise<Opened> {
  const { log, lines } = createRecordingLog();
  const counted: string[] = [];
  const journal = await openJournal({
    directory,
    digest: sha256Chain,
    log,
    count: (name) => counted.push(name),
    observe: () => {},
    durability: "none",
    segmentBytesMax: 400,
  });
  return { journal, lines, counted };
}

/** The history of a journal: the final content of its directory, and all states that were durable at some time. */
type History = {
  readonly files: ReadonlyMap<string, Uint8Array>;
  readonly logs: readonly (readonly Entry[])[];
  readonly snapshots: readonly Recovered["snapshot"][];
  readonly promises: readonly Recovered["promised"][];
};

let root: string;
let histories: readonly History[];

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), "journal-fuzz-"));
  histories = [
    await writeAppendHistory(firstEntries(20)),
    await writeAppendHistory(entriesWithRaise(20, 5)),
    await writeSnapshotHistory(firstEntries(30)),
    await writeSnapshotHistory(entriesWithRaise(30, 1)),
    await writeOverwriteHistory(),
  ];
});
afterAll(() => rmSync(root, { recursive: true, force: true }));

/** Appends with one frame each, and promises. */
async function writeAppendHistory(entries: readonly Entry[]): Promise<History> {
  const directory = freshDirectory();
  const { journal } = await open(directory);
  for (const entry of entries) await journal.write([makeAppendWrite([entry])]);
  for (const term of [1, 2, 3]) {
    await journal.write([{ kind: "promise", promised: promised(term) }]);
  }
  await journal.close();
  return {
    files: readFiles(directory),
    logs: listPrefixes(entries),
    snapshots: [null],
    promises: [2, 3].map(promised),
  };
}

/** A snapshot with log entries before and after it. */
async function writeSnapshotHistory(entries: readonly Entry[]): Promise<History> {
  const directory = freshDirectory();
  const { journal } = await open(directory);
  for (const entry of entries.slice(0, 24)) await journal.write([makeAppendWrite([entry])]);
  const snapshot = snapshotAt(entries[17] ?? expect.fail(), 300);
  await journal.write([{ kind: "promise", promised: promised(7) }]);
  await journal.write([{ kind: "snapshot", snapshot, keepAfter: 10 }]);
  await journal.write([makeAppendWrite(entries.slice(24))]);
  await journal.close();
  return {
    files: readFiles(directory),
    logs: listPrefixes(entries),
    snapshots: [snapshot],
    promises: [promised(7)],
  };
}

/** A log whose end was replaced twice. */
async function writeOverwriteHistory(): Promise<History> {
  const old = firstEntries(12, "old");
  const replacing = entriesAfter(old[4] ?? expect.fail(), 9, "new");
  const again = entriesAfter(replacing[2] ?? expect.fail(), 5, "again");
  const directory = freshDirectory();
  const { journal } = await open(directory);
  for (const entry of old) await journal.write([makeAppendWrite([entry])]);
  await journal.write([makeAppendWrite(replacing)]);
  for (const entry of again) await journal.write([makeAppendWrite([entry])]);
  await journal.close();
  const second = [...old.slice(0, 5), ...replacing];
  const third = [...second.slice(0, 8), ...again];
  return {
    files: readFiles(directory),
    logs: [...listPrefixes(old), second, ...listPrefixes(third).slice(8)],
    snapshots: [null],
    promises: [],
  };
}

const listPrefixes = (entries: readonly Entry[]): (readonly Entry[])[] =>
  Array.from({ length: entries.length + 1 }, (_, length) => entries.slice(0, length));

type FileFault =
  | { readonly kind: "harm"; readonly file: number; readonly harm: ByteMutation }
  | { readonly kind: "extend"; readonly file: number; readonly bytes: Uint8Array }
  | { readonly kind: "delete" | "directory" | "unread"; readonly file: number }
  | { readonly kind: "swap" | "copy"; readonly file: number; readonly other: number }
  | { readonly kind: "name"; readonly file: number; readonly as: string };

const file = fc.nat();
const fileFaults: fc.Arbitrary<FileFault> = fc.oneof(
  { weight: 5, arbitrary: fc.record({ kind: fc.constant("harm"), file, harm: byteMutations }) },
  fc.record({
    kind: fc.constant("extend"),
    file,
    bytes: fc.oneof(
      fc.uint8Array({ minLength: 1, maxLength: 200 }),
      fc.integer({ min: 1, max: 9_000 }).map((length) => new Uint8Array(length)),
    ),
  }),
  fc.record({ kind: fc.constantFrom("delete", "directory"), file }),
  fc.record({ kind: fc.constantFrom("swap", "copy"), file, other: file }),
  fc.record({
    kind: fc.constant("name"),
    file,
    as: fc.constantFrom(
      ...["00000001.segment", "00000002.segment", "00000007.segment", "00000099.segment"],
      ...["4294967295.segment", "9999999999.segment", "snapshot", "promises", "snapshot.new"],
      ...[
        "spare.segment",
        "promises.damaged",
        "snapshot.damaged",
        "00000001.segment.damaged",
        "lock",
      ],
    ),
  }),
);

function applyFault(directory: string, fileFault: FileFault): void {
  const names = readdirSync(directory).sort();
  const nameAt = (position: number) => names[position % Math.max(1, names.length)];
  const name = nameAt(fileFault.file);
  if (name === undefined) return;
  const path = join(directory, name);
  switch (fileFault.kind) {
    case "harm":
      rewrite(path, (bytes) => mutateBytes(bytes, fileFault.harm));
      return;
    case "extend":
      rewrite(path, (bytes) => Buffer.concat([bytes, fileFault.bytes]));
      return;
    case "directory":
      rmSync(path, { recursive: true });
      mkdirSync(path);
      return;
    case "swap":
    case "copy": {
      const other = join(directory, nameAt(fileFault.other) ?? name);
      if (other === path || isDirectory(path) || isDirectory(other)) return;
      if (fileFault.kind === "swap") {
        const original = readFileSync(other);
        copyFileSync(path, other);
        writeFileSync(path, original);
      } else {
        copyFileSync(path, other);
      }
      return;
    }
    case "name":
      if (!isDirectory(path) && !isDirectory(join(directory, fileFault.as))) {
        copyFileSync(path, join(directory, fileFault.as));
      }
      return;
    default:
      rmSync(path, { recursive: true });
  }
}

function rewrite(path: string, change: (bytes: Uint8Array) => Uint8Array): void {
  if (!isDirectory(path)) writeFileSync(path, change(readFileSync(path)));
}

const isDirectory = (path: string): boolean =>
  statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false;

test("a journal with damaged files returns what was written, or reports what it cannot read", async () => {
  await fc.assert(
    fc.property(
      fc.nat(),
      fc.array(fileFaults, { minLength: 1, maxLength: 3 }),
      async (which, all) => {
        const history = histories[which % histories.length] ?? expect.fail();
        const directory = freshDirectory();
        for (const [name, bytes] of history.files) writeFileSync(join(directory, name), bytes);
        for (const fileFault of all) applyFault(directory, fileFault);

        const opened = await openOrRefusal(directory);
        if (opened instanceof StorageError) expectErrorNamesFile(opened, directory);
        else await expectConsistentRecovery(opened, history, directory);
        rmSync(directory, { recursive: true, force: true });
      },
    ),
    runs(400),
  );
});

async function openOrRefusal(directory: string): Promise<Opened | StorageError> {
  try {
    return await open(directory);
  } catch (error) {
    if (error instanceof StorageError) return error;
    throw error;
  }
}

/** A person has to act on a refusal, so it must name the file. */
function expectErrorNamesFile({ message, fault }: StorageError, directory: string): void {
  const path = "path" in fault ? fault.path : fault.directory;
  expect(path.startsWith(`${directory}/`), message).toBe(true);
  expect(message).toContain(path);
}

async function expectConsistentRecovery(
  { journal, lines, counted }: Opened,
  { logs, snapshots, promises }: History,
  directory: string,
): Promise<void> {
  const { promised: recoveredPromise, snapshot, entries } = journal.recovered;
  expect([...promises, null]).toContainEqual(recoveredPromise);
  expect([...snapshots, null]).toContainEqual(snapshot);
  const base = snapshot?.at.index ?? 0;
  const found = joinHashes(entries);
  expect(logs.map((log) => joinHashes(log.slice(base)))).toContain(found);
  // Damage is logged as an error and counted; a torn end is only logged.
  expect(lines.filter(({ level }) => level === "error")).toHaveLength(counted.length);

  const last = entries.at(-1) ?? snapshot?.at ?? origin;
  const more = entriesAfter(last, 4, "more");
  await journal.write([{ kind: "entries", after: last.index, entries: more }]);
  await journal.write([{ kind: "promise", promised: promised(99) }]);
  await journal.close();
  const again = await open(directory);
  expect(joinHashes(again.journal.recovered.entries)).toBe(joinHashes([...entries, ...more]));
  expect(again.journal.recovered.promised).toEqual(promised(99));
  await again.journal.close();
}

const joinHashes = (entries: readonly Entry[]): string => entries.map(({ hash }) => hash).join();

function freshDirectory(): string {
  return mkdtempSync(join(root, "data-"));
}

function readFiles(directory: string): ReadonlyMap<string, Uint8Array> {
  const names = readdirSync(directory).filter((name) => !name.startsWith("lock"));
  return new Map(names.map((name) => [name, readFileSync(join(directory, name))]));
}
