/**
 * The next segment: a file of zeros, prepared in the background. Writing into it does not
 * change the file's size, so the file system has to sync only the data itself (measured: a
 * seventh to a third less at the median).
 */
import type { Disk, DiskFile } from "./disk.ts";

/** Small, so that the entries are not delayed by a piece that is being written. */
const zeros = Buffer.alloc(131_072);

export type SpareSegment = {
  /** Starts the preparation, unless it has started already. `take` reports a failure. */
  prepare(): void;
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
 * @param isAwaited whether entries wait for the file. The rest is then written at once: many small writes would take
 * minutes on a slow disk, and one turn each of a busy event loop.
 */
async function makeSpare(
  disk: Disk,
  path: string,
  sizeBytes: number,
  isAwaited: () => boolean,
): Promise<DiskFile> {
  const file = await disk.open(path, "empty");
  try {
    for (let at = 0; at < sizeBytes; ) {
      const leftBytes = sizeBytes - at;
      // The first piece is always small, so that repeated attempts on a full disk cost little.
      const piece = at > 0 && isAwaited() ? Buffer.alloc(leftBytes) : zeros.subarray(0, leftBytes);
      await file.write(piece, at);
      at += piece.length;
    }
    return file;
  } catch (error) {
    await file.close().catch(() => undefined);
    // An incomplete spare file only takes up space that is needed elsewhere.
    await disk.remove(path).catch(() => undefined);
    throw error;
  }
}
