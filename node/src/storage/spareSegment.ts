/**
 * The next segment: a file of zeros, preallocated in the background. Writing into it does not change the file's size,
 * so the file system has to sync only the data itself. In measurements, the median sync took a seventh to a third less
 * time.
 */
import type { Disk, DiskFile } from "./disk.ts";

/** The zeros are written in small pieces, so that they do not delay the writes of entries. */
const zeros = Buffer.alloc(131_072);

export type SpareSegment = {
  /** Starts the preparation, unless it has started already. `take` reports a failure. */
  prepare(): void;
  /** Like `prepare`, and resolves once `take` would not wait. After a rejection, call it again. */
  waitUntilPrepared(): Promise<void>;
  /** Resolves to the prepared file. A rejection leaves nothing behind, so call it again. */
  take(): Promise<DiskFile>;
  close(): Promise<void>;
};

export function createSpareSegment(disk: Disk, path: string, sizeBytes: number): SpareSegment {
  let prepared: Promise<DiskFile> | null = null;
  let isAwaited = false;

  function prepare(): Promise<DiskFile> {
    prepared ??= makeSpare(disk, path, sizeBytes, () => isAwaited);
    // `take` reports a failure. Until then nobody depends on the file.
    prepared.catch(() => undefined);
    return prepared;
  }

  return {
    prepare: () => void prepare(),
    async waitUntilPrepared() {
      const attempt = prepare();
      await attempt.catch((error: unknown) => {
        if (prepared === attempt) prepared = null;
        throw error;
      });
    },
    take() {
      const taken = prepare();
      isAwaited = true;
      prepared = null;
      return taken.finally(() => {
        isAwaited = false;
      });
    },
    async close() {
      const file = await prepared?.catch(() => null);
      if (!file) return;
      await file.close();
      await disk.remove(path);
    },
  };
}

/**
 * @param isAwaited whether entries are waiting for the file. The rest of the file is then written at once, because many
 * small writes would take minutes on a slow disk, and each would need one turn of a busy event loop.
 */
async function makeSpare(
  disk: Disk,
  path: string,
  sizeBytes: number,
  isAwaited: () => boolean,
): Promise<DiskFile> {
  const file = await disk.open(path, "empty");
  try {
    for (let offset = 0; offset < sizeBytes; ) {
      const leftBytes = sizeBytes - offset;
      // The first piece is always small, so that repeated attempts on a full disk cost little.
      const piece =
        offset > 0 && isAwaited() ? Buffer.alloc(leftBytes) : zeros.subarray(0, leftBytes);
      await file.write(piece, offset);
      offset += piece.length;
    }
    return file;
  } catch (error) {
    await file.close().catch(() => undefined);
    // An incomplete spare file only takes up space that is needed elsewhere.
    await disk.remove(path).catch(() => undefined);
    throw error;
  }
}
