/**
 * The records in the index. Sizes are in bytes. A record has a key; a create revision, mod revision and version (6
 * each); a lease; and a kind (1).
 *
 * Kind 0 is a deletion, and has no further fields. Kind 1 is an inline value, followed by the salt and the value. Kind
 * 2 is a value in a file, followed by its hash, and then the file's number, the offset and the value's length (4 each).
 * Keys, leases, salts, values and hashes are prefixed with their length (4).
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

export function writeRecord(
  output: Writer,
  record: Version,
  fileNumber: (file: ValueFile) => number,
) {
  writeText(output, record.key);
  writeNumber(output, record.createRevision, 6);
  writeNumber(output, record.modRevision, 6);
  writeNumber(output, record.version, 6);
  writeText(output, record.lease);
  if (record instanceof StoredVersion) {
    writeNumber(output, kinds.stored, 1);
    writeText(output, record.valueHash);
    writeNumber(output, fileNumber(record.file), 4);
    writeNumber(output, record.offset, 4);
    writeNumber(output, record.valueBytes, 4);
  } else if (record.value === null) {
    writeNumber(output, kinds.deletion, 1);
  } else {
    writeNumber(output, kinds.inline, 1);
    writeText(output, record.salt);
    writeText(output, record.value);
  }
}

/** @returns null if the bytes are not a record */
export function readRecord(input: Reader, files: readonly ValueFile[]): Version | null {
  const key = toBytes(readText(input));
  const createRevision = readNumber(input, 6);
  const modRevision = readNumber(input, 6);
  const version = readNumber(input, 6);
  const lease = toBytes(readText(input));
  const kind = readNumber(input, 1);
  const salt = kind === kinds.inline ? toBytes(readText(input)) : noBytes;
  const value = kind === kinds.inline ? toBytes(readText(input)) : null;
  const record = { key, value, createRevision, modRevision, version, lease, salt, previous: null };
  if (kind !== kinds.stored) return input.failed || kind > kinds.stored ? null : record;
  const valueHash = toBytes(readText(input));
  const file = files[readNumber(input, 4)];
  const offset = readNumber(input, 4);
  const valueBytes = readNumber(input, 4);
  if (input.failed || file === undefined) return null;
  return new StoredVersion(record, { file, offset, valueBytes, valueHash });
}

export type RecordLocation = { readonly fileNumber: number; readonly offset: number };

/** Changes the location in the record of kind 2 that ends at `end`. */
export function relocateRecord(records: Buffer, end: number, location: RecordLocation): void {
  records.writeUInt32BE(location.fileNumber, end - 12);
  records.writeUInt32BE(location.offset, end - 8);
}
