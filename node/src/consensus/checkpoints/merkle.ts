/**
 * The Merkle tree over the log (RFC 9162, section 2.1): leaf i−1 is entry i.
 *
 * A replica does not keep the whole tree, only the frontier where its log begins: the roots of the perfect subtrees
 * that cover everything before. With the hashes of the entries in the log, this gives the root at any later size and
 * the path of any entry in the log.
 */
import type { Hash } from "../state/ids.ts";

/** SHA-256(0x00 ‖ entry hash) and SHA-256(0x01 ‖ left ‖ right). Passed in, like the digest. */
export type TreeHash = {
  leaf(entryHash: Hash): Hash;
  node(left: Hash, right: Hash): Hash;
};

/** Roots of the perfect subtrees that cover the first `size` leaves, largest first. */
export type Frontier = { readonly size: number; readonly roots: readonly Hash[] };

export const emptyFrontier: Frontier = { size: 0, roots: [] };

/** A frontier has one subtree for each set bit in its size. */
export function isFrontier({ size, roots }: Frontier): boolean {
  return roots.length === size.toString(2).replaceAll("0", "").length;
}

/** Appends the hashes of entries, in order. Costs two hashes per entry, amortised. */
export function extend(frontier: Frontier, entryHashes: readonly Hash[], hash: TreeHash): Frontier {
  const roots = [...frontier.roots];
  let { size } = frontier;
  for (const entryHash of entryHashes) {
    let root = hash.leaf(entryHash);
    // Each set low bit of the size is a perfect subtree that the new leaf completes to a larger one.
    for (let rest = size; rest % 2 === 1; rest = (rest - 1) / 2) {
      root = hash.node(roots.pop() as Hash, root);
    }
    roots.push(root);
    size += 1;
  }
  return { size, roots };
}

/** The tree head, or `null` for an empty tree, which no checkpoint covers. */
export function rootOf({ roots }: Frontier, hash: TreeHash): Hash | null {
  return roots.reduceRight<Hash | null>(
    (right, left) => (right === null ? left : hash.node(left, right)),
    null,
  );
}

/**
 * Root of the perfect subtree over the leaves [start, start + width). `width` is a power of two that divides `start`.
 */
export type Subtrees = (start: number, width: number) => Hash;
/** Caches subtree roots. In a committed log the roots of perfect subtrees never change. */
export type SubtreeCache = (start: number, width: number, compute: () => Hash) => Hash;

/** The inclusion path of entry `index` in the tree of `size` leaves, from the leaf up. */
export function inclusionPath(
  target: { readonly index: number; readonly size: number },
  subtreeAt: Subtrees,
  hash: TreeHash,
): readonly Hash[] {
  const path: Hash[] = [];
  let start = 0;
  let end = target.size;
  const leaf = target.index - 1;
  while (end - start > 1) {
    const middle = start + greatestPowerBelow(end - start);
    const inLeft = leaf < middle;
    path.push(inLeft ? rangeRoot(middle, end, subtreeAt, hash) : subtreeAt(start, middle - start));
    if (inLeft) end = middle;
    else start = middle;
  }
  return path.reverse();
}

/**
 * Looks up the perfect subtrees that are needed for the inclusion paths of entries after `before`. Some are subtrees of
 * the frontier, and the rest are computed from the entries. A left sibling on such a path is either a subtree of the
 * frontier, or consists of the frontier's last subtrees and of entries, because the path and the frontier split at the
 * same powers of two.
 *
 * @param before the frontier at the start of the log
 * @param entryHashAt hash of an entry by its index; called only for entries after `before`
 */
export function createSubtreeLookup(
  before: Frontier,
  entryHashAt: (index: number) => Hash,
  hash: TreeHash,
  cache: SubtreeCache = (_start, _width, compute) => compute(),
): Subtrees {
  const frontierSubtrees = indexSubtrees(before);
  function subtreeAt(start: number, width: number): Hash {
    if (start + width <= before.size) {
      const subtree = frontierSubtrees.get(start);
      if (subtree?.width === width) return subtree.root;
      throw new Error(`the log begins after entry ${before.size}: no path from before it`);
    }
    if (width === 1) return hash.leaf(entryHashAt(start + 1));
    const half = width / 2;
    const compute = () => hash.node(subtreeAt(start, half), subtreeAt(start + half, half));
    return cache(start, width, compute);
  }
  return subtreeAt;
}

/** Computes the root that an inclusion path proves (RFC 9162, section 2.1.3.2). Returns `null` for an invalid path. */
export function rootOfPath(
  leaf: { readonly index: number; readonly size: number; readonly entryHash: Hash },
  path: readonly Hash[],
  hash: TreeHash,
): Hash | null {
  let position = leaf.index - 1;
  let last = leaf.size - 1;
  if (position < 0 || position > last) return null;
  let root = hash.leaf(leaf.entryHash);
  for (const sibling of path) {
    if (last === 0) return null;
    if (position % 2 === 1 || position === last) {
      root = hash.node(sibling, root);
      while (position % 2 === 0 && position !== 0) {
        position /= 2;
        last = Math.floor(last / 2);
      }
    } else {
      root = hash.node(root, sibling);
    }
    position = Math.floor(position / 2);
    last = Math.floor(last / 2);
  }
  return last === 0 ? root : null;
}

/** Root of the leaves [start, end) at the right edge of a tree. They are split into perfect subtrees, largest first. */
function rangeRoot(start: number, end: number, subtreeAt: Subtrees, hash: TreeHash): Hash {
  const roots: Hash[] = [];
  let position = start;
  while (position < end) {
    const width = greatestPowerBelow(end - position + 1);
    roots.push(subtreeAt(position, width));
    position += width;
  }
  return rootOf({ size: end - start, roots }, hash) as Hash;
}

type Subtree = { readonly width: number; readonly root: Hash };

/** The frontier's subtrees by their first leaf. */
function indexSubtrees({ size, roots }: Frontier): ReadonlyMap<number, Subtree> {
  const subtreesByStart = new Map<number, Subtree>();
  let start = 0;
  for (const root of roots) {
    const width = greatestPowerBelow(size - start + 1);
    subtreesByStart.set(start, { width, root });
    start += width;
  }
  return subtreesByStart;
}

/** The largest power of two smaller than `count`, which is at least 2. */
function greatestPowerBelow(count: number): number {
  let power = 1;
  while (power * 2 < count) power *= 2;
  return power;
}
