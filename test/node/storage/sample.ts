/** Sample logs, and directories to write them to. */
import { copyFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import {
  emptyFrontier,
  extend,
  type Frontier,
} from "../../../node/src/consensus/checkpoints/merkle.ts";
import type { Promised, Write } from "../../../node/src/consensus/effect.ts";
import { type Body, type Entry, makeEntry } from "../../../node/src/consensus/state/entry.ts";
import { bootKey, hash, memberId, term } from "../../../node/src/consensus/state/ids.ts";
import { origin, type Position } from "../../../node/src/consensus/state/log.ts";
import type { Membership } from "../../../node/src/consensus/state/membership.ts";
import type { Roster } from "../../../node/src/consensus/state/roster.ts";
import type { Snapshot } from "../../../node/src/consensus/state/snapshot.ts";
import type { Journal, Log } from "../../../node/src/runtime/ports.ts";
import { encodeRaiseVersion, masksVersion } from "../../../node/src/stateMachine/clusterVersion.ts";
import { createStateMachine } from "../../../node/src/stateMachine/stateMachine.ts";
import { sha256Chain, sha256Tree } from "../../../node/src/storage/digest.ts";
import type { Durability } from "../../../node/src/storage/disk.ts";
import { type JournalOptions, openJournal } from "../../../node/src/storage/journal.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { storeOptions } from "../../support/storeCommands.ts";

const hex = (digit: string): string => digit.repeat(64);

/** `count` commands that follow `after`. `label` distinguishes logs of the same length. */
export function entriesAfter(after: Position, count: number, label = "a", bytes = 20): Entry[] {
  const entries: Entry[] = [];
  let previous = after;
  for (let at = 0; at < count; at += 1) {
    const draft = { index: previous.index + 1, term: term(3), timeMs: 1_700_000_000_000 };
    const payload = new Uint8Array(Buffer.from(`${label}${draft.index} `.padEnd(bytes, ".")));
    const body: Body = { kind: "command", payload };
    const entry = makeEntry(draft, body, previous.hash, sha256Chain);
    entries.push(entry);
    previous = entry;
  }
  return entries;
}

/** Like `firstEntries`, but the entry at `raisedAt` raises the cluster version. */
export function entriesWithRaise(count: number, raisedAt: number, version = masksVersion): Entry[] {
  const before = firstEntries(raisedAt - 1);
  const position = { index: raisedAt, term: term(3), timeMs: 1_700_000_000_000 };
  const { payload } = createStateMachine(storeOptions).propose(
    encodeRaiseVersion(version),
    position,
  );
  const body: Body = { kind: "command", payload: payload ?? expect.fail() };
  const raise = makeEntry(position, body, (before.at(-1) ?? origin).hash, sha256Chain);
  return [...before, raise, ...entriesAfter(raise, count - raisedAt, "later")];
}

export function makeEntriesOfEveryKind(): Entry[] {
  const checkpoint = {
    beginning: hash(hex("9")),
    index: 4,
    logRoot: hash(hex("a")),
    stateHash: hash(hex("b")),
  };
  const bodies: readonly Body[] = [
    { kind: "term-start", roster, cold: true, beginning: hash(hex("9")) },
    { kind: "rejoin", member: memberId(`0x${"1".repeat(40)}`), bootKey: bootKey(hex("d")) },
    { kind: "command", payload: Uint8Array.of(0, 255) },
    { kind: "mark" },
    { kind: "checkpoint", checkpoint },
  ];
  let previous: Position = origin;
  return bodies.map((body) => {
    const draft = { index: previous.index + 1, term: term(3), timeMs: 1_700_000_000_000 };
    const entry = makeEntry(draft, body, previous.hash, sha256Chain);
    previous = entry;
    return entry;
  });
}

export const firstEntries = (count: number, label?: string): Entry[] =>
  entriesAfter(origin, count, label);

export function makeAppendWrite(entries: readonly Entry[]): Write {
  return { kind: "entries", after: (entries[0]?.index ?? 1) - 1, entries };
}

export function toPosition({ index, term: of, hash: at }: Position): Position {
  return { index, term: of, hash: at };
}

export const promised = (value: number): Promised => ({
  term: term(value),
  leaderBootKey: bootKey(hex("b")),
});

const roster: Roster = {
  hash: hash(hex("f")),
  members: [{ slot: 7, id: memberId(`0x${"1".repeat(40)}`), bootKey: bootKey(hex("e")) }],
};

export const membership: Membership = {
  valid: new Map([[memberId(`0x${"1".repeat(40)}`), bootKey(hex("d"))]]),
  named: new Set([bootKey(hex("d")), bootKey(hex("e"))]),
  rosters: [{ index: 1, term: term(2), roster }],
  namedAt: new Map([[memberId(`0x${"1".repeat(40)}`), 5]]),
  beginning: hash(hex("8")),
  newestBeginning: hash(hex("9")),
};

export function snapshotAt(at: Position, stateBytes = 10): Snapshot {
  const state = new Uint8Array(stateBytes).fill(at.index);
  return { at: toPosition(at), membership, tree: makeTree(at.index), state };
}

/** The tree of a log whose hashes do not matter. */
export function makeTree(size: number): Frontier {
  const leaves = Array.from({ length: size }, (_, at) => hash(String(at).padStart(64, "0")));
  return extend(emptyFrontier, leaves, sha256Tree);
}

export type Line = {
  readonly level: string;
  readonly fields: { readonly file?: unknown };
  readonly sentence: string;
};

/** A log that records its lines. */
export function createRecordingLog(): { log: Log; lines: Line[] } {
  const lines: Line[] = [];
  const at = (level: string) => (fields: object, sentence: string) => {
    lines.push({ level, fields: { ...fields }, sentence });
  };
  const log: Log = {
    debug: at("debug"),
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
    child: () => log,
  };
  return { log, lines };
}

/** Copies the files that a crash at this moment would leave. The process may be deleting files meanwhile. */
export function copyAsAfterCrash(directory: string): string {
  const copy = temporaryFolder();
  for (const name of readdirSync(directory)) {
    // Closing a second descriptor of the lock file would release this process's lock.
    if (name === "lock") continue;
    try {
      copyFileSync(join(directory, name), join(copy, name));
    } catch (error) {
      if (existsSync(join(directory, name))) throw error;
    }
  }
  return copy;
}

export type Opened = {
  readonly journal: Journal;
  readonly lines: readonly Line[];
  readonly counted: readonly string[];
};

/**
 * Opens a journal, which is closed after the test if the test does not do so. Segments are small, so that there are
 * several.
 */
export async function openTestJournal(
  directory: string,
  options: Partial<JournalOptions> = {},
): Promise<Opened> {
  const { log, lines } = createRecordingLog();
  const counted: string[] = [];
  const durability: Durability = "none";
  const journal = await openJournal({
    directory,
    digest: sha256Chain,
    log,
    count: (name) => counted.push(name),
    observe: () => {},
    durability,
    segmentBytesMax: 400,
    ...options,
  });
  onTestFinished(() => journal.close());
  return { journal, lines, counted };
}

/** A closed journal with `entries`, one frame each, in segments of about three. */
export async function writeJournal(entries: readonly Entry[]): Promise<string> {
  const directory = temporaryFolder();
  const { journal } = await openTestJournal(directory);
  for (const entry of entries) await journal.write([makeAppendWrite([entry])]);
  await journal.close();
  return directory;
}

export const listSegments = (directory: string): string[] =>
  readdirSync(directory).filter((name) => /^\d+\.segment$/.test(name));
export const listDamagedFiles = (directory: string): string[] =>
  readdirSync(directory).filter((name) => name.includes(".damaged"));

export function flipBit(path: string, offset: number): void {
  const bytes = readFileSync(path);
  bytes[offset] = (bytes[offset] ?? 0) ^ 4;
  writeFileSync(path, bytes);
}
