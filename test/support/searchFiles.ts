/** Searches the data directory of a running member. */
import { createDecipheriv } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { sha256Chain } from "../../node/src/storage/digest.ts";
import {
  hasMaskedFormat,
  magics,
  preambleBytes,
  readSegmentHeader,
} from "../../node/src/storage/format.ts";
import { findNextFrame, frameHeaderBytes } from "../../node/src/storage/frame.ts";
import { unmaskBlock } from "../../node/src/storage/mask.ts";
import { readLog } from "../../node/src/storage/recovery.ts";
import { readSnapshot } from "../../node/src/storage/snapshots.ts";
import {
  applyPieceMask,
  type IndexFile,
  listPieces,
  parseManifest,
} from "../../node/src/storage/storeFiles/manifest.ts";
import { readIndex } from "../../node/src/storage/storeFiles/readIndex.ts";
import { toggleValueMask } from "../../node/src/storage/storeFiles/valueMask.ts";
import { decodeValue } from "../../node/src/storage/storeFiles/valueReader.ts";
import { emptyKeyspace, visitVersions } from "../../node/src/store/keyspace.ts";
import { finish } from "../../node/src/store/steps.ts";
import { StoredVersion, sizeInFile } from "../../node/src/store/storedValues.ts";
import { readSealedValues } from "../../node/src/store/writes.ts";
import { listValueFiles } from "../../scripts/store/directoryValues.ts";

export function listAllFiles(directory: string): readonly string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
}

/**
 * Looks behind the masks. An index file that the snapshot does not name cannot be unmasked, so it is always listed.
 *
 * @throws if a file is deleted or renamed meanwhile, so poll it
 */
export function listFilesWith(directory: string, text: string): readonly string[] {
  return listAllFiles(directory).filter(
    (path) =>
      (path.endsWith(".index") && findIndexFile(path) === undefined) ||
      readUnmasked(path).includes(text),
  );
}

/** The file's bytes without their masks, at the same offsets, except that an upload loses its key. */
export function readUnmasked(path: string): Buffer {
  const bytes = readFileSync(path);
  if (path.endsWith(".masked")) return unmaskUpload(bytes);
  if (path.endsWith(".values")) return unmaskValues(path, bytes);
  const file = path.endsWith(".index") ? findIndexFile(path) : undefined;
  for (const { offset, length } of file === undefined ? [] : listPieces(file))
    applyPieceMask(bytes.subarray(offset, offset + length), file?.mask, offset);
  return unmaskContent(bytes);
}

/** An upload's file has a key, and then the content under that key's stream. */
function unmaskUpload(bytes: Buffer): Buffer {
  const cipher = createDecipheriv("aes-128-ctr", bytes.subarray(0, 16), Buffer.alloc(16));
  return cipher.update(bytes.subarray(16));
}

/** Unmasks a segment or a snapshot in place. */
export function unmaskContent(bytes: Buffer): Buffer {
  const magic = bytes.toString("latin1", 0, 8);
  if (magic === magics.snapshot && hasMaskedFormat(bytes))
    unmaskBlock(bytes.subarray(preambleBytes + 4 + bytes.readUInt32BE(preambleBytes), -4));
  const header = readSegmentHeader(bytes, "a segment");
  if (header?.isMasked !== true) return bytes;
  for (let frame = findNextFrame(bytes, 0, header.marker); frame !== null;) {
    unmaskBlock(bytes.subarray(frame.at + frameHeaderBytes, frame.end));
    frame = findNextFrame(bytes, frame.end - 1, header.marker);
  }
  return bytes;
}

/** Unmasks in place the values that the snapshot or the log has. Nothing records where any others lie. */
function unmaskValues(path: string, bytes: Buffer): Buffer {
  const directory = dirname(path);
  const { stored, entries } = readLog(directory, sha256Chain);
  const manifest = stored && parseManifest(stored.snapshot.state);
  const files = manifest === null ? [] : listValueFiles(directory, manifest);
  const store = manifest && finish(readIndex(manifest, { directory, files, isBlocking: true }));
  finish(
    visitVersions(store?.data ?? emptyKeyspace(), (version) => {
      if (!(version instanceof StoredVersion) || version.file.name !== basename(path)) return;
      const place = bytes.subarray(version.offset, version.offset + sizeInFile(version));
      place.set(decodeValue(version, place) ?? []);
    }),
  );
  for (const { body } of entries)
    for (const sealed of body.kind === "command" ? readSealedValues(body.payload) : []) {
      if (sealed === null) continue;
      const salted = Buffer.from(sealed.salt + sealed.value, "latin1");
      const offset = bytes.indexOf(toggleValueMask(salted));
      if (offset >= 0) bytes.set(salted, offset);
    }
  return bytes;
}

function findIndexFile(path: string): IndexFile | undefined {
  const stored = readSnapshot(dirname(path));
  if (stored === null || stored === "damaged") return undefined;
  return parseManifest(stored.snapshot.state)?.index.find(({ name }) => name === basename(path));
}
