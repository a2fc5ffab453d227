/**
 * Caches the subtree hashes of the log's Merkle tree. Inclusion paths share nearly all of these hashes, both under the
 * same checkpoint and under later checkpoints.
 *
 * Invariant: only subtrees of committed entries are requested, so a cached hash never changes.
 */

import type { SubtreeCache } from "../../consensus/checkpoints/merkle.ts";
import type { Hash } from "../../consensus/state/ids.ts";

export type SubtreeHashCache = {
  readonly getOrCompute: SubtreeCache;
  /** Forgets subtrees that begin before leaf `start`, because the log now begins there. */
  forget(start: number): void;
  /** The number of cached hashes: at most one for every 16 leaves since the last `forget`. */
  size(): number;
};

/** For smaller subtrees, hashing the leaves again costs less than the memory. */
const widthMin = 32;

export function createSubtreeCache(): SubtreeHashCache {
  /** By width, then by first leaf. */
  const cache = new Map<number, Map<number, Hash>>();
  let firstLeaf = 0;

  return {
    getOrCompute(start, width, compute) {
      if (width < widthMin || start < firstLeaf) return compute();
      const subtrees = cache.getOrInsertComputed(width, () => new Map());
      return subtrees.getOrInsertComputed(start, compute);
    },
    forget(start) {
      if (start === firstLeaf) return;
      firstLeaf = start;
      for (const subtrees of cache.values()) {
        for (const subtreeStart of subtrees.keys())
          if (subtreeStart < start) subtrees.delete(subtreeStart);
      }
    },
    size: () => [...cache.values()].reduce((sum, { size }) => sum + size, 0),
  };
}
