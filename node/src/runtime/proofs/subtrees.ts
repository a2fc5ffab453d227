/**
 * Caches the subtree hashes of the log's Merkle tree. Paths share nearly all of them,
 * under one checkpoint or later ones.
 *
 * Invariant: only subtrees of committed entries are requested, so none ever changes.
 */

import type { SubtreeCache } from "../../consensus/checkpoints/merkle.ts";
import type { Hash } from "../../consensus/state/ids.ts";

export type SubtreeMemory = {
  readonly remember: SubtreeCache;
  /** Forgets subtrees that begin before leaf `start`, because the log now begins there. */
  forget(start: number): void;
  /** The number of cached hashes: at most one for every 16 leaves since the last `forget`. */
  size(): number;
};

/** For smaller subtrees, hashing the leaves again costs less than the memory. */
const widthMin = 32;

export function createSubtreeCache(): SubtreeMemory {
  /** By width, then by first leaf. */
  const cache = new Map<number, Map<number, Hash>>();
  let firstLeaf = 0;

  function getSubtrees(width: number): Map<number, Hash> {
    const cached = cache.get(width);
    if (cached !== undefined) return cached;
    const none = new Map<number, Hash>();
    cache.set(width, none);
    return none;
  }

  return {
    remember(start, width, make) {
      if (width < widthMin || start < firstLeaf) return make();
      const ofWidth = getSubtrees(width);
      const cached = ofWidth.get(start) ?? make();
      ofWidth.set(start, cached);
      return cached;
    },
    forget(start) {
      if (start === firstLeaf) return;
      firstLeaf = start;
      for (const ofWidth of cache.values()) {
        for (const first of ofWidth.keys()) if (first < start) ofWidth.delete(first);
      }
    },
    size: () => [...cache.values()].reduce((sum, { size }) => sum + size, 0),
  };
}
