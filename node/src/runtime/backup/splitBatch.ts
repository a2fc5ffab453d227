/**
 * Splits a batch of a backup's records into its index (stagedBatches.ts) and its part of a value file. The batch has the
 * form of an index, without `stored` records. Large values are hashed and moved as bytes, and never become strings.
 */
import type { RestoreProgress } from "../../stateMachine/backup/progress.ts";
import { type RecordKind, recordKinds } from "../../stateMachine/backup/stagedBatches.ts";
import { isRestored } from "../../stateMachine/backup/writeRecords.ts";
import { type Bytes, noBytes, toBytes } from "../../store/bytes.ts";
import {
  decodeLatin1,
  type Reader,
  reader,
  readNumber,
  readText,
  writeBytes,
  writeNumber,
  writer,
} from "../../store/codec.ts";
import { isPrivateRecord } from "../../store/privateKeys.ts";
import { writeRecord } from "../../store/snapshot.ts";
import type { Sha256 } from "../../store/stateTree.ts";
import type { Steps } from "../../store/steps.ts";
import type { Version } from "../../store/version.ts";
import { saltBytes } from "../../store/writes.ts";
import { withheldKeys } from "./format.ts";

export type SplitBatch = {
  readonly count: number;
  readonly index: string;
  readonly values: Uint8Array;
};

export type SplitBatchOptions = {
  readonly progress: RestoreProgress;
  readonly sha256: Sha256;
  readonly belongsInFile: (key: Bytes, valueBytes: number) => boolean;
  /** Whether the member has decrypted the batch. Only such a batch may have private records. */
  readonly isSealed?: boolean;
};

type RawRecord = Omit<Version, "value" | "salt"> & {
  readonly salt: Uint8Array;
  readonly value: Uint8Array;
};

const hashBytes = 32;
/** Bytes per step, which takes about 0.3 ms. */
const bytesAtOnce = 32_768;

/**
 * @param bytes is overwritten: the values are moved to its start
 * @returns null if the bytes are not the records of a backup
 */
export function* splitBatch(
  bytes: Uint8Array,
  options: SplitBatchOptions,
): Steps<SplitBatch | null> {
  const [input, index] = [reader(bytes), writer()];
  let [count, length, pausedOffset] = [0, 0, 0];
  for (; input.offset < bytes.length; count += 1) {
    const start = input.offset;
    const kind = recordKinds[readNumber(input, 1)];
    const record = readRawRecord(input);
    if (kind === undefined || record === null || !isValid(kind, record, options)) return null;
    const indexKind = chooseKind(kind, record, options);
    if (indexKind === kind) writeBytes(index, bytes.subarray(start, input.offset));
    else {
      const { salt, value } = record;
      const salted = bytes.subarray(length, length + saltBytes + value.length);
      salted.set(salt);
      salted.set(value, saltBytes);
      writeNumber(index, recordKinds.indexOf(indexKind), 1);
      writeRecord(index, { ...record, salt: noBytes, value: toBytes(options.sha256(salted)) });
      if (indexKind === "stored") {
        writeNumber(index, value.length, 4);
        length += salted.length;
      }
    }
    if (input.offset - pausedOffset < bytesAtOnce) continue;
    pausedOffset = input.offset;
    yield;
  }
  const values = bytes.subarray(0, length);
  return { count, index: decodeLatin1(index.bytes, 0, index.length), values };
}

function chooseKind(
  kind: RecordKind,
  { key, value }: RawRecord,
  { progress, belongsInFile }: SplitBatchOptions,
): RecordKind {
  if (kind === "data" && belongsInFile(key, value.length)) return "stored";
  return kind === "system" && !isRestored(key, progress) ? "withheld" : kind;
}

/** Among other things, this refuses every way to change a state without changing its hash. */
function isValid(kind: RecordKind, record: RawRecord, options: SplitBatchOptions): boolean {
  const { key, createRevision, modRevision, version, lease, salt, value } = record;
  if (key === "" || (lease !== "" && (lease.length !== 8 || lease === "\0".repeat(8))))
    return false;
  const space = kind === "system" || kind === "withheld" ? "system" : "data";
  if (isPrivateRecord(space, key) && options.isSealed !== true) return false;
  if (kind === "withheld") return withheldKeys.includes(key) && value.length === hashBytes;
  // A value that always stays in memory cannot have been lost by a disk.
  if (kind === "lost")
    return options.belongsInFile(key, Number.POSITIVE_INFINITY) && value.length === hashBytes;
  if (kind === "stored" || salt.length !== saltBytes) return false;
  if (kind === "system") return true;
  const isInOrder = createRevision <= modRevision && modRevision <= options.progress.revision;
  return isInOrder && createRevision > 0 && version > 0;
}

/** Like `readRecord` in store/snapshot.ts. @returns null for a deletion, and if the bytes end too early */
function readRawRecord(input: Reader): RawRecord | null {
  const key = toBytes(readText(input));
  const createRevision = readNumber(input, 6);
  const modRevision = readNumber(input, 6);
  const version = readNumber(input, 6);
  const lease = toBytes(readText(input));
  const salt = readView(input);
  if (readNumber(input, 1) !== 1) return null;
  const value = readView(input);
  if (input.failed || input.offset > input.bytes.length) return null;
  return { key, createRevision, modRevision, version, lease, salt, value, previous: null };
}

function readView(input: Reader): Uint8Array {
  const length = readNumber(input, 4);
  input.offset += length;
  return input.bytes.subarray(input.offset - length, input.offset);
}
