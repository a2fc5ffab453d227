/**
 * The batches of a backup that wait for the switch (switchToStaged.ts). A batch's large values are in a value file,
 * which members copy from each other. Its index is the value of an internal key, so that every member has it.
 *
 * Layout 1, with sizes in bytes: the file's number (6), the offset and length of the batch's values in it (4 each), and
 * the index. The index is a list of records as in store/snapshot.ts, each after its kind (1). A `stored` record is
 * followed by the length of its value (4). The values lie in the file in the order of their records, each after its salt.
 */
import { type Bytes, noBytes, prefixInterval, toBytes } from "../../store/bytes.ts";
import {
  decodeLatin1,
  encodeLatin1,
  reader,
  readNumber,
  writeCharacters,
  writeNumber,
  writer,
} from "../../store/codec.ts";
import { versionAt, visitKeys } from "../../store/keyspace.ts";
import { readRecord } from "../../store/snapshot.ts";
import type { Store } from "../../store/store.ts";
import { StoredVersion, type ValueFile } from "../../store/storedValues.ts";
import type { Version } from "../../store/version.ts";
import { saltBytes } from "../../store/writes.ts";

/**
 * `data` and `system` have their values. The others have SHA-256(salt ‖ value) instead: `stored` is a client's key whose
 * value is in the file. `lost` (a client's key) and `withheld` (an internal one) count only towards the state's hash.
 */
export const recordKinds = ["data", "system", "lost", "withheld", "stored"] as const;
export type RecordKind = (typeof recordKinds)[number];

export type BatchLocation = {
  /** The `revision` of the file's first batch. */
  readonly fileNumber: number;
  readonly offset: number;
  readonly length: number;
};

export type StagedBatch = BatchLocation & {
  /** The number of the backup's records before this batch. */
  readonly position: number;
  /** The revision of the internal keys at which it was staged. No other batch has it, not even a discarded one. */
  readonly revision: number;
  readonly index: string;
};

const stagedPrefix = toBytes("restore/staged/");
export const stagedKeys = prefixInterval(stagedPrefix);
const headBytes = 14;

export function stagedKey(position: number): Bytes {
  return toBytes(stagedPrefix + String(position).padStart(16, "0"));
}

export function encodeBatch({ fileNumber, offset, length }: BatchLocation, index: string): Bytes {
  const output = writer();
  writeNumber(output, fileNumber, 6);
  writeNumber(output, offset, 4);
  writeNumber(output, length, 4);
  return toBytes(decodeLatin1(output.bytes, 0, headBytes) + index);
}

/** @param revision of the internal keys */
export function listBatches({ system }: Store, revision: number): StagedBatch[] {
  const batches: StagedBatch[] = [];
  visitKeys(system, stagedKeys, revision, (version) => batches.push(decodeBatch(version)) > 0);
  return batches;
}

export function findBatch(
  { system }: Store,
  revision: number,
  position: number,
): StagedBatch | null {
  const version = versionAt(system, stagedKey(position), revision);
  return version && decodeBatch(version);
}

function decodeBatch({ key, value, modRevision }: Version): StagedBatch {
  const head = reader(encodeLatin1(value?.slice(0, headBytes) ?? ""));
  return {
    fileNumber: readNumber(head, 6),
    offset: readNumber(head, 4),
    length: readNumber(head, 4),
    position: Number(key.slice(stagedPrefix.length)),
    revision: modRevision,
    index: value?.slice(headBytes) ?? "",
  };
}

/** @param open called only if the batch has values in a file. Their records are `StoredVersion`s. */
export function* readBatch(
  batch: StagedBatch,
  open: (batch: StagedBatch) => ValueFile,
): Generator<readonly [RecordKind, Version], void> {
  const index = writer();
  writeCharacters(index, batch.index);
  const input = reader(index.bytes);
  let { offset } = batch;
  let file: ValueFile | undefined;
  while (input.offset < index.length) {
    const kind = recordKinds[readNumber(input, 1)];
    const record = readRecord(input);
    if (kind === undefined || input.failed)
      throw new Error("a staged batch cannot be read: another version may have written it");
    if (kind !== "stored") {
      yield [kind, record];
      continue;
    }
    file ??= open(batch);
    const [valueBytes, valueHash] = [readNumber(input, 4), record.value ?? noBytes];
    yield [kind, new StoredVersion(record, { file, offset, valueBytes, valueHash })];
    offset += saltBytes + valueBytes;
  }
}
