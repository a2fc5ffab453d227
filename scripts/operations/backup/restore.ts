/** Sends a checked file to a cluster. The cluster keeps the progress, so a second run skips what is written. */
import type { RestoreStatus } from "../../../node/src/stateMachine/backup/commands.ts";
import { copyWritten, writeNumber, writer } from "../../../node/src/store/codec.ts";
import { writeRecord } from "../../../node/src/store/snapshot.ts";
import { spaces } from "../../../node/src/store/writes.ts";
import type { Etcd } from "../store/etcd.ts";
import type { Item, RestoreSource } from "./source.ts";

export type RestoreOptions = {
  /** How far the new revisions and indexes begin above those of the backup. */
  readonly bump: number;
  /** Whether to discard an unfinished restore. */
  readonly startsOver: boolean;
  /** Called with the number of items that are written, first when the cluster has accepted the restore. */
  readonly onPosition?: (position: number) => void;
  /** Called when all items are written. If it resolves to false, the restore stays unfinished. */
  readonly mayFinish?: () => Promise<boolean>;
};

export type RestoreResult = RestoreStatus & {
  /** How many items earlier runs had written. */
  readonly resumedAt: number;
  readonly wasFinished: boolean;
};

/** As etcd recommends for Kubernetes. It covers a day of 10,000 writes a second after the backup. */
export const defaultBump = 1_000_000_000;

type Batch = {
  readonly position: number;
  readonly count: number;
  readonly path: string;
  readonly body: Uint8Array;
};

/**
 * The size of a batch in the log. Keys that share a revision must share a log entry to keep it, so a batch ends at the
 * first new revision after `bytes`, and only at `bytesMax` within a revision.
 */
const batchLimits = { bytes: 1_048_576, bytesMax: 6 * 1_048_576 };
/** The difference between a key's size in the log and in a batch, rounded up. */
const entryOverheadBytes = 64;

export async function restoreSource(
  etcd: Pick<Etcd, "call">,
  source: RestoreSource,
  { bump, startsOver, onPosition, mayFinish }: RestoreOptions,
): Promise<RestoreResult> {
  const headers = { "restore-ticket": source.ticket };
  const send = async (path: string, body: object) =>
    (await etcd.call(`/@cluster/restore${path}`, { body, headers })) as RestoreStatus;
  let status = await send("", { ...source.request, bump, startsOver });
  const start = { resumedAt: status.position, wasFinished: status.isFinished };
  // Another run with the same file may get ahead, and its batches may end elsewhere.
  while (status.position < source.request.itemCount) {
    const { position } = status;
    onPosition?.(position);
    for await (const batch of readAhead(createBatches(source.readItems(), position))) {
      status = await send(batch.path, batch.body);
      onPosition?.(status.position);
      if (status.position !== batch.position + batch.count) break;
    }
    if (status.position === position) throw new Error(`the restore is stuck at item ${position}`);
  }
  if ((await mayFinish?.()) === false) return { ...status, ...start };
  while (!status.isFinished) status = await send("/finish", {});
  return { ...status, ...start };
}

/** Reads and decrypts the next batch while the cluster writes this one. */
async function* readAhead(batches: AsyncGenerator<Batch, void>): AsyncGenerator<Batch, void> {
  try {
    for (let next = await batches.next(); next.done !== true; ) {
      const following = batches.next();
      following.catch(() => undefined);
      yield next.value;
      next = await following;
    }
  } finally {
    await batches.return();
  }
}

/** @param start how many items to skip */
async function* createBatches(
  lists: AsyncIterable<readonly Item[]>,
  start: number,
): AsyncGenerator<Batch, void> {
  const output = writer();
  let [index, count, lastRevision] = [0, 0, 0];

  function* flush(): Generator<Batch, void> {
    if (count === 0) return;
    const position = index - count;
    const path = `/records?position=${position}&count=${count}`;
    const batch = { position, count, path, body: copyWritten(output) };
    [output.length, count] = [0, 0];
    yield batch;
  }

  function* add(item: Item): Generator<Batch, void> {
    if (item.kind === "file") {
      yield* flush();
      const path = `/files?position=${index}&name=${encodeURIComponent(item.name)}`;
      yield { position: index, count: 1, path, body: item.content };
      return;
    }
    const { space, record } = item;
    const isSameRevision = space === "data" && record.modRevision === lastRevision;
    const recordBytes = record.key.length + (record.value?.length ?? 0);
    const bytes = output.length + recordBytes + (count + 1) * entryOverheadBytes;
    if (bytes > (isSameRevision ? batchLimits.bytesMax : batchLimits.bytes)) yield* flush();
    writeNumber(output, spaces.indexOf(space), 1);
    writeRecord(output, record);
    count += 1;
    lastRevision = space === "data" ? record.modRevision : 0;
  }

  for await (const items of lists) {
    for (const item of items) {
      if (index >= start) for (const batch of add(item)) yield batch;
      index += 1;
    }
  }
  yield* flush();
}
