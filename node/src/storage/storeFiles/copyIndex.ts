/** Fetches another member's index, lists its values, and writes it again with this member's locations for them. */
import { hash } from "node:crypto";
import { join } from "node:path";
import { runInTurns } from "../../runtime/lib/runInTurns.ts";
import type { FetchPiece } from "../../runtime/state/storeFiles.ts";
import { reader } from "../../store/codec.ts";
import type { Steps } from "../../store/steps.ts";
import { StoredVersion, type ValueFile } from "../../store/storedValues.ts";
import type { Disk } from "../disk.ts";
import { copyPieces } from "./copyPieces.ts";
import { FileReader, writeInto } from "./dataFile.ts";
import { type RecordLocation, readRecord, relocateRecord } from "./indexRecords.ts";
import { applyPieceMask, type IndexFile, listPieces, type Piece } from "./manifest.ts";
import { matchesPiece } from "./readIndex.ts";

export type IndexSource = {
  readonly directory: string;
  readonly disk: Disk;
  readonly fetchPiece: FetchPiece;
  readonly isCancelled: () => boolean;
  /** The value files of the sender's manifest, in its order. */
  readonly files: readonly ValueFile[];
};

/** Records read per step, which takes about 0.3 ms. */
const recordsAtOnce = 128;

/**
 * Fetches the pieces that are not on this disk yet.
 * @returns whether the file is complete
 */
export async function fetchIndex(file: IndexFile, source: IndexSource): Promise<boolean> {
  const content = new FileReader(source.directory, file.name);
  const missing: Piece[] = [];
  for (const piece of listPieces(file)) {
    if (!matchesPiece(piece, await content.read(piece.offset, piece.length))) missing.push(piece);
  }
  content.close();
  if (missing.length === 0) return true;
  return await writeInto(source.disk, content.path, (write) =>
    copyPieces(missing, async (piece) => {
      const bytes = await source.fetchPiece({ ...piece, name: file.name });
      if (bytes === null || !matchesPiece(piece, bytes)) return false;
      await write(bytes, piece.offset);
      return true;
    }),
  );
}

/**
 * Visits the records whose values are in files.
 * @returns false if the fetched file has been damaged, or the transfer is cancelled
 */
export async function scanIndex(
  file: IndexFile,
  source: IndexSource,
  visit: (version: StoredVersion) => void,
): Promise<boolean> {
  for (const piece of listPieces(file)) {
    if ((await scanPiece(file, piece, source, visit)) === null) return false;
  }
  return true;
}

/**
 * Writes a copy of a fetched file under a new name. Only the locations of the values differ.
 * @returns null if the fetched file has been damaged, or the transfer is cancelled
 */
export function relocateIndex(
  file: IndexFile,
  source: IndexSource,
  name: string,
  locate: (version: StoredVersion) => RecordLocation,
): Promise<IndexFile | null> {
  return writeInto(source.disk, join(source.directory, name), async (write) => {
    const pieces: IndexFile["pieces"] = [];
    for (const piece of listPieces(file)) {
      const bytes = await scanPiece(file, piece, source, (version, records, end) =>
        relocateRecord(records, end, locate(version)),
      );
      if (bytes === null) return null;
      applyPieceMask(bytes, file.mask, piece.offset);
      await write(bytes, piece.offset);
      pieces.push([piece.kind, piece.length, hash("sha256", bytes, "base64")]);
    }
    return { ...file, name, pieces };
  });
}

/** @returns the unmasked piece, with any changes that `visit` has made */
async function scanPiece(
  { name, mask }: IndexFile,
  piece: Piece,
  { directory, files, isCancelled }: IndexSource,
  visit: (version: StoredVersion, records: Buffer, end: number) => void,
): Promise<Buffer | null> {
  const content = new FileReader(directory, name);
  const bytes = await content.read(piece.offset, piece.length);
  content.close();
  if (isCancelled() || !matchesPiece(piece, bytes)) return null;
  applyPieceMask(bytes, mask, piece.offset);
  if (piece.kind === "system") return bytes;

  function* scan(): Steps<Buffer | null> {
    const input = reader(bytes);
    for (let recordCount = 1; input.offset < bytes.length; recordCount += 1) {
      const record = readRecord(input, files);
      if (record === null) return null;
      if (record instanceof StoredVersion) visit(record, bytes, input.offset);
      if (recordCount % recordsAtOnce === 0) yield;
    }
    return bytes;
  }
  return await new Promise((resolve) => runInTurns(scan(), resolve));
}
