/**
 * How many blocks to read the logs of at once. Endpoints allow from 10 blocks to any number, some depending on what is
 * in them, and few say how many. So the size that works is searched for, kept, and probed again now and then.
 */
export type RangeSize = {
  blocks(): number;
  /** Call this after a range of so many blocks was read. */
  worked(blocks: number): void;
  /** Call this after a range of so many blocks was too long. */
  refused(blocks: number): void;
};

/** After so many ranges of the longest size, a longer one is tried. The pause doubles each time that is refused. */
const retryAfter = { least: 4, most: 128 } as const;

/** @param most the first size that is tried */
export function createRangeSize(most: number): RangeSize {
  let size = most;
  let allowed = 0;
  let tooLong = Number.POSITIVE_INFINITY;
  let [readsToRetry, sinceTried]: [number, number] = [retryAfter.least, 0];

  function worked(blocks: number): void {
    // A shorter range, such as the last one before the newest block, tells nothing.
    if (blocks < size) return;
    allowed = size;
    if (tooLong <= allowed) [tooLong, readsToRetry] = [Number.POSITIVE_INFINITY, retryAfter.least];
    if (tooLong > allowed + 1) {
      size = Math.min(most, 2 * allowed, Math.floor((allowed + tooLong) / 2));
      return;
    }
    sinceTried += 1;
    if (sinceTried === readsToRetry) [size, sinceTried] = [2 * allowed, 0];
  }

  function refused(blocks: number): void {
    if (blocks >= tooLong) {
      readsToRetry = Math.min(retryAfter.most, 2 * readsToRetry);
      size = Math.max(1, allowed);
      return;
    }
    if (allowed >= blocks) allowed = 0;
    tooLong = blocks;
    size = Math.max(1, Math.floor((allowed + tooLong) / 2));
  }

  return { blocks: () => size, worked, refused };
}
