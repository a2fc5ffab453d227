/**
 * Writes one file of the index: all keys, or only the changes since the last snapshot. So a snapshot usually costs what
 * has changed. All keys are written again when the changes have outgrown them.
 */
import { hash } from "node:crypto";
import { writer, writtenSoFar } from "../../store/codec.ts";
import { changesBetween, recordsAt } from "../../store/snapshot.ts";
import { type Steps, waitFor } from "../../store/steps.ts";
import { historyBegin, type Moment, type Store } from "../../store/store.ts";
import type { ValueFile } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import type { DiskFile } from "../disk.ts";
import { writeRecord } from "./indexRecords.ts";
import { countIndexBytes, type IndexFile, type Manifest, type PieceKind } from "./manifest.ts";

const pieceBytes = 1_048_576;
/** Takes about 0.1 ms. */
const recordsAtOnce = 128;
const indexFilesMax = 64;

/** Whether the changes since `last` are still there, and it is worth writing only them. */
export function canExtend(last: Manifest, at: Moment): boolean {
  const { index } = last;
  return (
    historyBegin(at) <= last.at.data &&
    index.length < indexFilesMax &&
    countIndexBytes(index.slice(1)) < countIndexBytes(index.slice(0, 1))
  );
}

export type WriteIndexOptions = {
  readonly store: Store;
  readonly at: Moment;
  /** The snapshot to extend; null to write all keys. */
  readonly base: Manifest | null;
};

export type WrittenIndex = {
  readonly pieces: IndexFile["pieces"];
  /** The files of values that the whole index refers to, in the order of their numbers. */
  readonly valueFiles: readonly string[];
};

/** The store may change meanwhile, but must not be compacted. @throws the error of a write */
export function* writeIndex(
  file: DiskFile,
  { store: { data, system }, at, base }: WriteIndexOptions,
): Steps<WrittenIndex> {
  const numbers = new Map(base?.values.map(({ name }, number) => [name, number]));
  const pieces: IndexFile["pieces"] = [];
  const to = writer();
  let offset = 0;

  function fileNumber({ name }: ValueFile): number {
    const known = numbers.get(name);
    if (known !== undefined) return known;
    numbers.set(name, numbers.size);
    return numbers.size - 1;
  }

  function* endPiece(kind: PieceKind): Steps<void> {
    const bytes = writtenSoFar(to);
    pieces.push([kind, bytes.length, hash("sha256", bytes, "base64")]);
    yield* waitFor(file.write(bytes, offset));
    offset += bytes.length;
    to.length = 0;
  }

  function* writeList(kind: PieceKind, records: Iterable<Version | null>): Steps<void> {
    let recordCount = 0;
    for (const record of records) {
      if (record !== null) writeRecord(to, record, fileNumber);
      recordCount += 1;
      if (to.length >= pieceBytes) yield* endPiece(kind);
      else if (record === null || recordCount % recordsAtOnce === 0) yield;
    }
    if (to.length > 0) yield* endPiece(kind);
  }

  const from = base?.at.data ?? historyBegin(at);
  yield* writeList("system", recordsAt(system, at.system));
  if (base === null) yield* writeList("keys", recordsAt(data, from));
  yield* writeList("changes", changesBetween(data, from, at.data));
  return { pieces, valueFiles: [...numbers.keys()] };
}
