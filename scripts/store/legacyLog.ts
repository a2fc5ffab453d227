/**
 * Reads the log of a data directory in the oldest format (version 2, written by commit d805584), without changing
 * anything.
 *
 * Segments and frames have the current layout. The snapshot's header and all entries other than commands have different
 * fields, so only their position in the log is read.
 */
import { existsSync, readFileSync } from "node:fs";
import { crc32 } from "node:zlib";
import { z } from "zod";
import { type Digest, type Hash, hash } from "../../node/src/consensus/state/ids.ts";
import { origin } from "../../node/src/consensus/state/log.ts";
import { withStorageErrors } from "../../node/src/storage/faults.ts";
import {
  legacyFormatVersion,
  magics,
  preambleBytes,
  readPreamble,
} from "../../node/src/storage/format.ts";
import { describeDamage, replayWith } from "../../node/src/storage/recovery.ts";
import { listSegments, scanSegments } from "../../node/src/storage/scan.ts";
import { snapshotPath } from "../../node/src/storage/snapshots.ts";

export type LegacyEntry = {
  readonly index: number;
  readonly hash: Hash;
  readonly term: number;
  /** null for entries that are not commands. */
  readonly payload: Uint8Array | null;
};
export type LegacyLog = {
  /** The state as of an entry; null if the log starts at the first entry. */
  readonly snapshot: {
    readonly index: number;
    readonly term: number;
    readonly state: Uint8Array;
  } | null;
  /** The entries after the snapshot. */
  readonly entries: readonly LegacyEntry[];
  readonly damage: string | null;
};

const headerShape = z.object({
  at: z.object({
    index: z.int().nonnegative(),
    term: z.int().nonnegative(),
    hash: z
      .string()
      .regex(/^[0-9a-f]{64}$/)
      .transform(hash),
  }),
  firstSegment: z.int().positive(),
});

/** @throws StorageError storage.versionUnknown, storage.unusable */
export function readLegacyLog(directory: string, digest: Digest): LegacyLog {
  return withStorageErrors(directory, () => {
    const stored = readSnapshot(snapshotPath(directory));
    const { at, firstSegment } = stored?.header ?? { at: origin, firstSegment: 1 };
    const sequences = listSegments(directory).filter((sequence) => sequence >= firstSegment);
    const scan = scanSegments(directory, sequences, firstSegment, { version: legacyFormatVersion });
    const { entries, cut } = replayWith(readLegacyEntry, scan, at, digest);
    const snapshot = stored && { index: at.index, term: at.term, state: stored.state };
    const isSnapshotDamaged = stored === null && existsSync(snapshotPath(directory));
    return { snapshot, entries, damage: describeDamage(directory, isSnapshotDamaged, cut) };
  });
}

function readSnapshot(path: string) {
  if (!existsSync(path)) return null;
  const bytes = readFileSync(path);
  const headerOffset = preambleBytes + 4;
  const end = bytes.length - 4;
  if (!readPreamble(bytes, magics.snapshot, path, legacyFormatVersion) || end < headerOffset)
    return null;
  if (crc32(bytes.subarray(preambleBytes, end)) !== bytes.readUInt32BE(end)) return null;
  const stateOffset = headerOffset + bytes.readUInt32BE(preambleBytes);
  const header = headerShape.parse(JSON.parse(bytes.toString("utf8", headerOffset, stateOffset)));
  return { header, state: new Uint8Array(bytes.subarray(stateOffset, end)) };
}

const commandKind = 2;
const entryHeaderBytes = 19;

function readLegacyEntry(bytes: Uint8Array, previous: Hash, digest: Digest): LegacyEntry | null {
  if (bytes.length < entryHeaderBytes) return null;
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  return {
    index: view.readUIntBE(1, 6),
    term: view.readUIntBE(7, 6),
    hash: digest(previous, bytes),
    payload: bytes[0] === commandKind ? bytes.subarray(entryHeaderBytes) : null,
  };
}
