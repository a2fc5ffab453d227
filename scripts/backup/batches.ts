/** Packs the items of a file into the requests of a restore. From the same position, the batches are always the same. */
import { type RecordKind, recordKinds } from "../../node/src/stateMachine/backup/stagedBatches.ts";
import { writeNumber, writer, writtenSoFar } from "../../node/src/store/codec.ts";
import { writeRecord } from "../../node/src/store/snapshot.ts";
import type { Version } from "../../node/src/store/version.ts";
import {
  countItems,
  type HashedRecord,
  type Item,
  isInFile,
  type RestoreSource,
} from "./source.ts";

export type Batch = {
  readonly position: number;
  readonly count: number;
  readonly path: string;
  /** Valid until the next batch is taken. */
  readonly body: Uint8Array;
};

/** `logBytes` limits the size of a batch in the log, which leaves out the values in files. */
const limits = { logBytes: 1_048_576, bytesMax: 6 * 1_048_576 };
/** A record's size in the log without its key and value, rounded up. */
const overheadBytes = 128;

/**
 * Reads and decrypts the next batch while the cluster writes this one.
 * @param start how many items to skip
 */
export async function* readBatches(
  source: RestoreSource,
  start: number,
): AsyncGenerator<Batch, void> {
  await using batches = createBatches(source, start);
  for (let next = await batches.next(); next.done !== true;) {
    const following = batches.next();
    following.catch(() => undefined);
    yield next.value;
    next = await following;
  }
}

async function* createBatches(source: RestoreSource, start: number): AsyncGenerator<Batch, void> {
  // One is filled while the other is sent.
  let [output, sent] = [writer(), writer()];
  let [index, count, logBytes] = [0, 0, 0];

  function* flush(): Generator<Batch, void> {
    if (count === 0) return;
    const position = index - count;
    const path = `/batches?position=${position}`;
    const batch = { position, count, path, body: writtenSoFar(output) };
    [output, sent] = [sent, output];
    [output.length, count, logBytes] = [0, 0, 0];
    yield batch;
  }

  function* addRecord(kind: RecordKind, record: Version): Generator<Batch, void> {
    const [headBytes, valueBytes] = [overheadBytes + record.key.length, record.value?.length ?? 0];
    const loggedBytes = headBytes + (kind === "data" && isInFile(record) ? 0 : valueBytes);
    const isFull =
      output.length + headBytes + valueBytes > limits.bytesMax ||
      logBytes + loggedBytes > limits.logBytes;
    if (isFull) yield* flush();
    writeNumber(output, recordKinds.indexOf(kind), 1);
    writeRecord(output, record);
    count += 1;
    logBytes += loggedBytes;
  }

  function* add(item: Item | HashedRecord): Generator<Batch, void> {
    if ("record" in item)
      return yield* addRecord(item.kind === "record" ? item.space : item.kind, item.record);
    yield* flush();
    const path =
      item.kind === "sealed"
        ? `/batches?position=${index}&sealed=true`
        : `/files?position=${index}&name=${encodeURIComponent(item.name)}`;
    yield { position: index, count: countItems(item), path, body: item.content };
  }

  function* addAll(items: readonly (Item | HashedRecord)[]): Generator<Batch, void> {
    for (const item of items) {
      if (index >= start) yield* add(item);
      index += countItems(item);
    }
  }

  yield* addAll(source.hashedRecords);
  for await (const items of source.readItems()) yield* addAll(items);
  yield* flush();
}
