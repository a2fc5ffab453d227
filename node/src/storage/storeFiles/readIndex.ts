/** Builds the store from a manifest's index. No value in a file is read. */
import { hash } from "node:crypto";
import { reader } from "../../store/codec.ts";
import { copyDeletionRecord, startDeletionRecord } from "../../store/compactedDeletions.ts";
import { compactTo, replayAll, setBaseVersion } from "../../store/keyspace.ts";
import { type Steps, waitFor } from "../../store/steps.ts";
import { emptyStore, historyBegin, type Store } from "../../store/store.ts";
import type { ValueFile } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { FileReader } from "./dataFile.ts";
import { readRecord } from "./indexRecords.ts";
import {
  applyPieceMask,
  countIndexBytes,
  type IndexFile,
  listPieces,
  type Manifest,
  type Piece,
} from "./manifest.ts";

/** Records read per step, which takes about 0.3 ms. */
const recordsAtOnce = 128;
/** Changes replayed per batch. Larger batches are faster, but keep compacted changes in memory for longer. */
const changesAtOnce = 524_288;

export type ReadIndexOptions = {
  readonly directory: string;
  /** The manifest's value files, in the manifest's order. */
  readonly files: readonly ValueFile[];
  /** Whether the caller runs all steps synchronously, so that the steps cannot wait for asynchronous reads. */
  readonly isBlocking?: boolean;
};

/** @returns null if a piece is damaged or missing */
export function* readIndex(
  manifest: Manifest,
  { directory, files, isBlocking = false }: ReadIndexOptions,
): Steps<Store | null> {
  const store = emptyStore();
  const historyStart = historyBegin(manifest.at);
  const totalBytes = countIndexBytes(manifest.index);
  let doneBytes = 0;
  const changes: Version[] = [];
  const buffer = Buffer.allocUnsafeSlow(measureLongestPiece(manifest));
  const handlers: Readonly<Record<Piece["kind"], (record: Version) => unknown>> = {
    system: (record) => setBaseVersion(store.system, record),
    keys: (record) => setBaseVersion(store.data, record),
    changes: (record) => changes.push(record),
  };

  function* replayChanges(): Steps<void> {
    yield* replayAll(store.data, changes.splice(0));
    // Earlier files have history that was compacted later.
    while (!compactTo(store.data, historyStart, recordsAtOnce)) yield;
  }

  function* readPiece(content: FileReader, { mask }: IndexFile, piece: Piece): Steps<boolean> {
    const { kind, offset, length } = piece;
    const bytes = isBlocking
      ? content.readBlocking(offset, length, buffer)
      : yield* waitFor(content.read(offset, length, buffer));
    content.close();
    if (!matchesPiece(piece, bytes)) return false;
    applyPieceMask(bytes, mask, offset);
    const input = reader(bytes);
    for (let recordCount = 1; input.offset < length; recordCount += 1) {
      const record = readRecord(input, files);
      if (record === null) return false;
      handlers[kind](record);
      if (changes.length === changesAtOnce) yield* replayChanges();
      if (recordCount % recordsAtOnce === 0) yield (doneBytes + input.offset) / totalBytes;
    }
    return true;
  }

  for (const file of manifest.index) {
    const content = new FileReader(directory, file.name);
    for (const piece of listPieces(file)) {
      const isOutdated = piece.kind === "system" && file !== manifest.index.at(-1);
      if (!isOutdated && !(yield* readPiece(content, file, piece))) return null;
      doneBytes += piece.length;
    }
  }
  yield* replayChanges();
  store.data.revision = manifest.at.data;
  store.system.revision = manifest.at.system;
  store.compacted = manifest.at.compacted;
  const { deletions = startDeletionRecord(store.compacted) } = manifest;
  store.data.compactedDeletions = copyDeletionRecord(deletions);
  return store;
}

export function matchesPiece(piece: Piece, bytes: Uint8Array): boolean {
  return hash("sha256", bytes, "base64") === piece.hash;
}

/** @throws the error of a read, because it may be transient and must not make the member discard its log */
export function isIndexIntact(directory: string, manifest: Manifest): boolean {
  const buffer = Buffer.allocUnsafeSlow(measureLongestPiece(manifest));
  return manifest.index.every((file) => {
    const content = new FileReader(directory, file.name);
    try {
      return listPieces(file).every((piece) =>
        matchesPiece(piece, content.readOrThrow(piece.offset, piece.length, buffer)),
      );
    } finally {
      content.close();
    }
  });
}

/**
 * One buffer is reused for all pieces. A new buffer for each piece would stay in the process's memory long after its
 * use.
 */
function measureLongestPiece({ index }: Manifest): number {
  return index.flatMap(listPieces).reduce((longest, { length }) => Math.max(longest, length), 0);
}
