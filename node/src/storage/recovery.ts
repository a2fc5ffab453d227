/**
 * Reads the log after a restart. It replays the frames in order up to the first invalid frame, and uses nothing after
 * that.
 *
 * The last complete frame may be followed by a torn write: a write that was cut short when the process ended or the
 * power failed, and that was never acknowledged. It is removed. Anything else that cannot be read is damage: the data
 * is moved aside, a metric counts it, and the disk is marked as damaged. Only damage to entries that the snapshot has
 * replaced is skipped. A log that ends before the last signed entry is damaged too, however cleanly it ends.
 */
import { rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { type Entry, readEntry } from "../consensus/state/entry.ts";
import type { Digest, Hash } from "../consensus/state/ids.ts";
import { origin, type Position } from "../consensus/state/log.ts";
import type { DamageMark } from "../consensus/state/replica.ts";
import type { Count, Log } from "../runtime/ports.ts";
import { copyAside, moveAside } from "./damagedFiles.ts";
import { markDamage, readDamageId } from "./damageMark.ts";
import type { Disk } from "./disk.ts";
import { withStorageErrors } from "./faults.ts";
import { segmentHeaderBytes } from "./format.ts";
import type { StoredEntry } from "./frame.ts";
import { findLostSignedIndex } from "./lastSignedFile.ts";
import type { PromiseFile } from "./promises.ts";
import {
  type Cut,
  listSegments,
  readHeader,
  type Scan,
  type ScannedFrame,
  scanSegments,
  segmentPath,
} from "./scan.ts";
import { type ClosedSegment, spareName } from "./segments.ts";
import { readSnapshot, type StoredSnapshot, snapshotPath } from "./snapshots.ts";
import { parseManifest } from "./storeFiles/manifest.ts";
import { isIndexIntact } from "./storeFiles/readIndex.ts";

export type RecoveredLog = {
  readonly stored: StoredSnapshot | null;
  readonly entries: readonly Entry[];
  /** Ascending. */
  readonly segments: readonly ClosedSegment[];
  readonly nextSequence: number;
  /** Number of valid bytes in the last segment. */
  readonly previousEnd: number;
};

export type RecoveryOptions = {
  /** Ids of the damage marks for which an operator has accepted the data loss. */
  readonly acceptedDamageIds?: readonly string[];
  readonly directory: string;
  readonly disk: Disk;
  readonly digest: Digest;
  readonly log: Log;
  readonly count: Count;
};

/**
 * Invariant: the disk is marked before any damaged data is moved, so a crash in between cannot hide the loss.
 *
 * @throws StorageError storage.versionUnknown, before anything is changed; storage.unusable
 */
export async function recoverLog(options: RecoveryOptions): Promise<RecoveredLog> {
  const { directory, disk, digest, log, count } = options;
  function onSkipped(file: string, offset: number): void {
    count("journal_damaged_total");
    log.error(
      { file, offset },
      "the journal is damaged, but only in entries that are no longer needed",
    );
  }
  const snapshotResult = withStorageErrors(directory, () => {
    for (const sequence of listSegments(directory)) readHeader(directory, sequence);
    return readWholeSnapshot(directory);
  });
  if (snapshotResult === "damaged") {
    await markDamage(disk, directory, "snapshot");
    withStorageErrors(directory, () => moveSnapshotAside(options, listSegments(directory)));
  }

  const stored = snapshotResult === "damaged" ? null : snapshotResult;
  const firstSequence = stored?.firstSegment ?? 1;
  const base = stored?.snapshot.at ?? origin;
  const {
    frames,
    entries,
    cut: scannedCut,
  } = withStorageErrors(directory, () => {
    removeLeftovers(directory, firstSequence);
    const covered = { index: base.index, onSkipped };
    const scan = scanSegments(directory, listSegments(directory), firstSequence, { covered });
    return replay(scan, base, digest);
  });
  // A marked disk is expected to be short until its member has rejoined, and its mark must keep its id.
  const shortfall =
    readDamageId(directory) === null ? describeShortfall(directory, entries.at(-1) ?? base) : null;
  const cut = scannedCut && { ...scannedCut, isTorn: scannedCut.isTorn && shortfall === null };
  if (cut !== null && !cut.isTorn) {
    await markDamage(disk, directory, `segment ${cut.sequence} at ${cut.at}`);
  } else if (shortfall !== null) {
    await markDamage(disk, directory, "last-signed");
    count("journal_damaged_total");
    log.error({ reason: shortfall }, "the journal is damaged: its last entries are missing");
  }
  return withStorageErrors(directory, () => {
    const isCopied = cut === null || moveDamageAside(cut, listSegments(directory), options);
    return { stored, entries, ...trimSegments(directory, { frames, firstSequence, isCopied }) };
  });
}

/**
 * Returns the disk's damage mark, if it has one. Call this after `recoverLog`.
 *
 * A damaged promise slot counts as data loss if the log has entries of a later term than the remaining promise, because a former
 * leader could then replace these entries. After a torn write of a promise there are no such entries, because they are written only after the promise.
 *
 * @throws StorageError storage.unusable
 */
export async function recoverDamageMark(
  { directory, disk, acceptedDamageIds = [] }: RecoveryOptions,
  promises: Pick<PromiseFile, "recovered" | "isDamaged">,
  { stored, entries }: RecoveredLog,
): Promise<DamageMark | null> {
  const last = entries.at(-1) ?? stored?.snapshot.at ?? origin;
  if (promises.isDamaged && (promises.recovered?.term ?? 0) < last.term) {
    await markDamage(disk, directory, "promises");
  }
  const id = readDamageId(directory);
  return id === null ? null : { id, isAccepted: acceptedDamageIds.includes(id) };
}

/**
 * Reads the log without changing anything. The result ends where the data is damaged. The loss of a log's end shows
 * only if it includes the last signed entry.
 *
 * @returns `damage` as `describeDamage` returns it, or else a note that the log is too short, or that the disk has a damage mark from an earlier recovery
 * @throws StorageError
 */
export function readLog(
  directory: string,
  digest: Digest,
): Pick<RecoveredLog, "stored" | "entries"> & { readonly damage: string | null } {
  return withStorageErrors(directory, () => {
    const snapshotResult = readWholeSnapshot(directory);
    const stored = snapshotResult === "damaged" ? null : snapshotResult;
    const firstSequence = stored?.firstSegment ?? 1;
    const sequences = listSegments(directory).filter((sequence) => sequence >= firstSequence);
    const base = stored?.snapshot.at ?? origin;
    const scan = scanSegments(directory, sequences, firstSequence, { covered: base });
    const { entries, cut } = replay(scan, base, digest);
    const isMarked = readDamageId(directory) !== null;
    const earlierDamage = isMarked
      ? `${directory} has lost data, as its file lost-data.* shows`
      : null;
    return {
      stored,
      entries,
      damage:
        describeDamage(directory, snapshotResult === "damaged", cut) ??
        describeShortfall(directory, entries.at(-1) ?? base) ??
        earlierDamage,
    };
  });
}

/** @returns null unless the log ends before the last signed entry */
function describeShortfall(directory: string, last: Entry | Position): string | null {
  const signedIndex = findLostSignedIndex(directory, last);
  if (signedIndex === null) return null;
  return `the log in ${directory} ends at entry ${last.index}, but its file last-signed names entry ${signedIndex}`;
}

/**
 * A snapshot counts as damaged if its index files are damaged. Damaged values do not count, because they can be fetched
 * one by one.
 */
function readWholeSnapshot(directory: string): ReturnType<typeof readSnapshot> {
  const result = readSnapshot(directory);
  if (result === null || result === "damaged") return result;
  const manifest = parseManifest(result.snapshot.state);
  return manifest === null || isIndexIntact(directory, manifest) ? result : "damaged";
}

/** A readable description of the damaged file and its fault; null if the log is intact, or ends in a torn write. */
export function describeDamage(
  directory: string,
  isSnapshotDamaged: boolean,
  cut: Cut | null,
): string | null {
  if (isSnapshotDamaged) return `${snapshotPath(directory)} is damaged`;
  if (cut === null || cut.isTorn) return null;
  const path = segmentPath(directory, cut.sequence);
  return `the log is damaged at byte ${cut.at} of ${path} (${cut.fault.reason})`;
}

/** Removes files left by a process that ended before it could tidy up. */
function removeLeftovers(directory: string, firstSequence: number): void {
  rmSync(join(directory, spareName), { force: true });
  rmSync(`${snapshotPath(directory)}.new`, { force: true });
  for (const sequence of listSegments(directory)) {
    if (sequence < firstSequence) rmSync(segmentPath(directory, sequence));
  }
}

type Item = { readonly entry: StoredEntry; readonly frame: number };
type Chainable = Pick<Position, "index" | "hash">;
type ReadEntry<ParsedEntry extends Chainable> = (
  bytes: Uint8Array,
  previous: Hash,
  digest: Digest,
) => ParsedEntry | null;

/**
 * Chains the remaining entries onto `base`. If that fails, the frame is damaged in spite of its
 * CRC, and only the frames before it are used.
 */
function replay(
  scan: Scan,
  base: Position,
  digest: Digest,
): Scan & { readonly entries: readonly Entry[] } {
  return replayWith(readEntry, scan, base, digest);
}

/** Like `replay`, for entries in another format. */
export function replayWith<ParsedEntry extends Chainable>(
  read: ReadEntry<ParsedEntry>,
  scan: Scan,
  base: Chainable,
  digest: Digest,
): Scan & { readonly entries: readonly ParsedEntry[] } {
  let { frames, cut } = scan;
  for (;;) {
    const { items, gap } = collectItems(frames, base.index);
    const { entries, badFrame: broken } = chainEntries(read, items, base, digest);
    const badFrame = broken ?? gap;
    const frame = badFrame === null ? undefined : frames[badFrame.frame];
    if (badFrame === null || frame === undefined) return { frames, entries, cut };
    frames = frames.slice(0, badFrame.frame);
    const { sequence, at: offset } = frame;
    cut = { sequence, at: offset, isTorn: false, fault: { reason: badFrame.reason } };
  }
}

type BadFrame = { readonly frame: number; readonly reason: string };

/** The entries after `base`. Later runs replace earlier ones. */
function collectItems(
  frames: readonly ScannedFrame[],
  base: number,
): { items: Item[]; gap: BadFrame | null } {
  const items: Item[] = [];
  for (const [frame, { runs }] of frames.entries()) {
    for (const { after, entries } of runs) {
      const last = base + items.length;
      if (after > last) {
        return { items, gap: { frame, reason: `entries after ${last} are missing` } };
      }
      items.length = Math.max(after - base, 0);
      for (const entry of entries.slice(Math.max(base - after, 0))) items.push({ entry, frame });
    }
  }
  return { items, gap: null };
}

function chainEntries<ParsedEntry extends Chainable>(
  read: ReadEntry<ParsedEntry>,
  items: readonly Item[],
  base: Chainable,
  digest: Digest,
): { entries: ParsedEntry[]; badFrame: BadFrame | null } {
  const entries: ParsedEntry[] = [];
  let previous = base.hash;
  for (const { entry: stored, frame } of items) {
    const entry = read(stored.bytes, previous, digest);
    const index = base.index + entries.length + 1;
    if (entry === null || entry.index !== index) {
      return {
        entries,
        badFrame: { frame, reason: `entry ${index} is not at its expected position` },
      };
    }
    const expected = stored.hash.toHex();
    if (entry.hash !== expected) {
      const reason = `entry ${index} does not chain: hash ${entry.hash}, expected ${expected}`;
      return { entries, badFrame: { frame, reason } };
    }
    entries.push(entry);
    previous = entry.hash;
  }
  return { entries, badFrame: null };
}

/** @returns false when there was no space for a copy, so that the segment must stay unchanged */
function moveDamageAside(
  { sequence, at: offset, isTorn: torn, fault }: Cut,
  sequences: readonly number[],
  { directory, log, count }: RecoveryOptions,
): boolean {
  const path = segmentPath(directory, sequence);
  const logFields = { file: path, offset, ...fault };
  if (torn) {
    log.warn(
      logFields,
      "the journal ends in a torn write, which was never acknowledged: removed it",
    );
    return true;
  }
  const movedFrom = offset <= segmentHeaderBytes ? sequence : sequence + 1;
  const isCopied = movedFrom === sequence || copyAside(path, log);
  for (const laterSequence of sequences) {
    if (laterSequence >= movedFrom) moveAside(segmentPath(directory, laterSequence));
  }
  count("journal_damaged_total");
  log.error(
    logFields,
    "the journal is damaged: later entries are lost, and their files are kept as *.damaged",
  );
  return isCopied;
}

function moveSnapshotAside(
  { directory, log, count }: RecoveryOptions,
  sequences: readonly number[],
): void {
  const path = snapshotPath(directory);
  for (const sequence of sequences) moveAside(segmentPath(directory, sequence));
  moveAside(path);
  count("journal_damaged_total");
  log.error(
    { file: path },
    "the snapshot is damaged: the whole log is lost, and kept as *.damaged",
  );
}

/** Deletes and truncates segments, so that only valid frames remain. */
function trimSegments(
  directory: string,
  valid: { frames: readonly ScannedFrame[]; firstSequence: number; isCopied: boolean },
): Pick<RecoveredLog, "segments" | "nextSequence" | "previousEnd"> {
  const indexMaxes = new Map<number, number>();
  for (const { sequence, runs } of valid.frames) {
    const highest = runs.map(({ after, entries }) =>
      entries.length > 0 ? after + entries.length : 0,
    );
    indexMaxes.set(sequence, Math.max(indexMaxes.get(sequence) ?? 0, ...highest));
  }
  const last = valid.frames.at(-1);
  const lastSequence = last?.sequence ?? valid.firstSequence - 1;
  const previousEnd = last?.end ?? 0;
  for (const sequence of listSegments(directory)) {
    if (sequence > lastSequence) rmSync(segmentPath(directory, sequence));
  }
  if (last !== undefined && valid.isCopied) {
    truncateSync(segmentPath(directory, lastSequence), previousEnd);
  }
  const segments = [...indexMaxes].map(([sequence, indexMax]) => ({ sequence, indexMax }));
  return { segments, nextSequence: lastSequence + 1, previousEnd };
}
