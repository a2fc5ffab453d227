/**
 * The records in the index. A record is: key; create revision, mod revision, version (6 bytes each); lease; a kind (1).
 * Then follow nothing for a deletion (0); salt and value (1); or, for a value in a file (2), its hash, and the file's
 * number, the offset and the value's length (4 each). Keys, leases, salts, values and hashes follow their length (4).
 */
import { noBytes, toBytes } from "../../store/bytes.ts";
import {
  type Reader,
  readNumber,
  readText,
  type Writer,
  writeNumber,
  writeText,
} from "../../store/codec.ts";
import { StoredVersion, type ValueFile } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";

const kinds = { deletion: 0, inline: 1, stored: 2 } as const;

export function writeRecord(to: Writer, record: Version, fileNumber: (file: ValueFile) => number) {
  writeText(to, record.key);
  writeNumber(to, record.createRevision, 6);
  writeNumber(to, record.modRevision, 6);
  writeNumber(to, record.version, 6);
  writeText(to, record.lease);
  if (record instanceof StoredVersion) {
    writeNumber(to, kinds.stored, 1);
    writeText(to, record.valueHash);
    writeNumber(to, fileNumber(record.file), 4);
    writeNumber(to, record.offset, 4);
    writeNumber(to, record.valueBytes, 4);
  } else if (record.value === null) {
    writeNumber(to, kinds.deletion, 1);
  } else {
    writeNumber(to, kinds.inline, 1);
    writeText(to, record.salt);
    writeText(to, record.value);
  }
}

/** @returns null if the bytes are not a record */
export function readRecord(from: Reader, files: readonly ValueFile[]): Version | null {
  const key = toBytes(readText(from));
  const createRevision = readNumber(from, 6);
  const modRevision = readNumber(from, 6);
  const version = readNumber(from, 6);
  const lease = toBytes(readText(from));
  const kind = readNumber(from, 1);
  const salt = kind === kinds.inline ? toBytes(readText(from)) : noBytes;
  const value = kind === kinds.inline ? toBytes(readText(from)) : null;
  const record = { key, value, createRevision, modRevision, version, lease, salt, previous: null };
  if (kind !== kinds.stored) return from.failed || kind > kinds.stored ? null : record;
  const valueHash = toBytes(readText(from));
  const file = files[readNumber(from, 4)];
  const offset = readNumber(from, 4);
  const valueBytes = readNumber(from, 4);
  if (from.failed || file === undefined) return null;
  return new StoredVersion(record, { file, offset, valueBytes, valueHash });
}
