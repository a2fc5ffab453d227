/**
 * Chooses how many blocks one log query covers. Endpoints allow anything from 10 blocks to an unlimited number,
 * sometimes depending on the blocks' content, and few report their limit. So the limit is found by binary search, and
 * probed again periodically.
 */
export type RangeSize = {
  blocks(): number;
  /** Call this after a range of this many blocks was read successfully. */
  recordAccepted(blocks: number): void;
  /** Call this after the endpoint refused a range of this many blocks as too large. */
  recordRefused(blocks: number): void;
};

/**
 * The minimum and maximum number of full-size reads before a larger size is tried. The number doubles each time the
 * larger size is refused.
 */
const probeInterval = { min: 4, max: 128 } as const;

/** @param sizeMax the first size that is tried */
export function createRangeSize(sizeMax: number): RangeSize {
  let size = sizeMax;
  let largestAccepted = 0;
  let smallestRefused = Number.POSITIVE_INFINITY;
  let [readsPerProbe, readsSinceProbe]: [number, number] = [probeInterval.min, 0];

  function recordAccepted(blocks: number): void {
    // A shorter range, such as the last range before the head, reveals nothing about the limit.
    if (blocks < size) return;
    largestAccepted = size;
    if (smallestRefused <= largestAccepted)
      [smallestRefused, readsPerProbe] = [Number.POSITIVE_INFINITY, probeInterval.min];
    if (smallestRefused > largestAccepted + 1) {
      size = Math.min(
        sizeMax,
        2 * largestAccepted,
        Math.floor((largestAccepted + smallestRefused) / 2),
      );
      return;
    }
    readsSinceProbe += 1;
    if (readsSinceProbe === readsPerProbe) [size, readsSinceProbe] = [2 * largestAccepted, 0];
  }

  function recordRefused(blocks: number): void {
    if (blocks >= smallestRefused) {
      readsPerProbe = Math.min(probeInterval.max, 2 * readsPerProbe);
      size = Math.max(1, largestAccepted);
      return;
    }
    if (largestAccepted >= blocks) largestAccepted = 0;
    smallestRefused = blocks;
    size = Math.max(1, Math.floor((largestAccepted + smallestRefused) / 2));
  }

  return { blocks: () => size, recordAccepted, recordRefused };
}
