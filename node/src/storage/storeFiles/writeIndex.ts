/**
 * Writes one index file, with either all keys or only the changes since the last snapshot. So the cost of a snapshot is
 * usually proportional to what has changed. All keys are written again once the changes take more space than the keys.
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
import {
  applyPieceMask,
  countIndexBytes,
  type IndexFile,
  type Manifest,
  type PieceKind,
} from "./manifest.ts";

const pieceBytes = 1_048_576;
/** Records written per step, which takes about 0.1 ms. */
const recordsAtOnce = 128;
const indexFilesMax = 64;

/** Whether the changes since `last` are still retained, and it is worth writing only the changes. */
export function canExtend(last: Manifest, moment: Moment): boolean {
  const { index } = last;
  return (
    historyBegin(moment) <= last.at.data &&
    index.length < indexFilesMax &&
    countIndexBytes(index.slice(1)) < countIndexBytes(index.slice(0, 1))
  );
}

export type WriteIndexOptions = {
  readonly store: Store;
  readonly moment: Moment;
  /** The snapshot to extend; null to write all keys. */
  readonly base: Manifest | null;
  readonly mask: IndexFile["mask"];
};

export type WrittenIndex = {
  readonly pieces: IndexFile["pieces"];
  /** The value files that the whole index refers to, in the order of their numbers. */
  readonly valueFiles: readonly string[];
};

/** The store may change meanwhile, but must not be compacted. @throws the error of a write */
export function* writeIndex(
  file: DiskFile,
  { store: { data, system }, moment, base, mask }: WriteIndexOptions,
): Steps<WrittenIndex> {
  const fileNumbers = new Map(base?.values.map(({ name }, number) => [name, number]));
  const pieces: IndexFile["pieces"] = [];
  const output = writer();
  let offset = 0;

  function fileNumber({ name }: ValueFile): number {
    const existingNumber = fileNumbers.get(name);
    if (existingNumber !== undefined) return existingNumber;
    fileNumbers.set(name, fileNumbers.size);
    return fileNumbers.size - 1;
  }

  function* endPiece(kind: PieceKind): Steps<void> {
    const bytes = writtenSoFar(output);
    applyPieceMask(bytes, mask, offset);
    pieces.push([kind, bytes.length, hash("sha256", bytes, "base64")]);
    yield* waitFor(file.write(bytes, offset));
    offset += bytes.length;
    output.length = 0;
  }

  function* writeList(kind: PieceKind, records: Iterable<Version | null>): Steps<void> {
    let recordCount = 0;
    for (const record of records) {
      if (record !== null) writeRecord(output, record, fileNumber);
      recordCount += 1;
      if (output.length >= pieceBytes) yield* endPiece(kind);
      else if (record === null || recordCount % recordsAtOnce === 0) yield;
    }
    if (output.length > 0) yield* endPiece(kind);
  }

  const baseRevision = base?.at.data ?? historyBegin(moment);
  yield* writeList("system", recordsAt(system, moment.system));
  if (base === null) yield* writeList("keys", recordsAt(data, baseRevision));
  yield* writeList("changes", changesBetween(data, baseRevision, moment.data));
  return { pieces, valueFiles: [...fileNumbers.keys()] };
}
