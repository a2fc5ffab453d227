/**
 * The next segment: a file of zeros, preallocated in the background. Writing into it does not change the file's size,
 * so the file system has to sync only the data itself. In measurements, the median sync took a seventh to a third less
 * time.
 *
 * The zeros are only there for speed. The disk's reserve (storeFiles/diskSpace.ts) is what keeps room for the journal.
 */
import type { Disk, DiskFile } from "./disk.ts";

/** The zeros are written in small pieces, so that they do not delay the writes of entries. */
const zeros = Buffer.alloc(131_072);

/** A file that is not preallocated is empty, and grows as it is written. */
export type SpareFile = { readonly file: DiskFile; readonly isPreallocated: boolean };

export type SpareSegment = {
  /**
   * Starts the preparation, unless it has started already. `take` reports a failure.
   * @param options by default as for the last file, so that a retry on a full disk needs no more room than the first attempt
   */
  prepare(options?: Pick<SpareFile, "isPreallocated">): void;
  /** Like `prepare`, and resolves once `take` would not wait. After a rejection, call it again. */
  waitUntilPrepared(): Promise<void>;
  /** Resolves to the prepared file. A rejection leaves nothing behind, so call it again. */
  take(): Promise<SpareFile>;
  close(): Promise<void>;
};

export function createSpareSegment(disk: Disk, path: string, sizeBytes: number): SpareSegment {
  let prepared: Promise<SpareFile> | null = null;
  let isAwaited = false;
  let lastOptions = { isPreallocated: true };

  function prepare(options = lastOptions): Promise<SpareFile> {
    if (prepared !== null) return prepared;
    lastOptions = options;
    const { isPreallocated } = options;
    const opening = makeSpare(disk, path, isPreallocated ? sizeBytes : 0, () => isAwaited);
    prepared = opening.then((file) => ({ file, isPreallocated }));
    // `take` reports a failure. Until then nobody depends on the file.
    prepared.catch(() => undefined);
    return prepared;
  }

  return {
    prepare: (options) => void prepare(options),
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
      const unused = await prepared?.catch(() => null);
      if (!unused) return;
      await unused.file.close();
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
    for (let offset = 0; offset < sizeBytes;) {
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
