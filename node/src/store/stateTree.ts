/**
 * A Merkle tree over the keys. Its root proves what each key holds, and that there are no other keys.
 *
 * It is a binary trie on the bits of a key's hash. A subtree with one leaf is that leaf, and an empty subtree is 32
 * zeros. So the tree's shape depends only on its content, not on the order of the changes. A proof has slightly more
 * than log2(number of keys) hashes.
 *
 * A leaf is SHA-256(0 ‖ the key's hash ‖ the record's hash), a branch SHA-256(1 ‖ left ‖ right).
 *
 * Only branches with two children are stored, as in a crit-bit tree. Each stored branch keeps the hash that its parent
 * needs, which includes the omitted single-child branches between them. A leaf keeps its hash and a reference to its
 * item. Changes are collected, and `rehash` applies them one subtree at a time, while that subtree is in the CPU cache.
 * A change marks the branches above it as stale, and each stale branch is then hashed once.
 */
import type { Steps } from "./steps.ts";
import { hashBytes, hashWords, isBranch, isLeaf, Nodes, none } from "./treeNodes.ts";

/** SHA-256 as text with one character per byte. It is passed in because the store imports nothing. */
export type Sha256 = (bytes: Uint8Array) => string;

/** Hashes are text with one character per byte. */
export type Leaf = { readonly keyHash: string; readonly recordHash: string };

/** The path from the root to a key's position. */
export type TreePath = {
  /** The sibling hashes along the path, from the root down. */
  readonly siblings: readonly string[];
  /**
   * The leaf where the path ends: this key's leaf, or the only other leaf in that subtree; null if the subtree is
   * empty.
   */
  readonly leaf: Leaf | null;
};

/** How the tree reads its items. An item must give the same hashes for as long as it is in the tree. */
export type ItemReader<Item> = {
  hashKey(item: Item): string;
  hashRecord(item: Item): string;
  isSameKey(older: Item, newer: Item): boolean;
};

export type StateTree<Item> = {
  /** Adds the item, or replaces the one with the same key. */
  set(item: Item): void;
  /** Removes the item with the same key, if there is one. */
  remove(item: Item): void;
  /** Applies the changes, and hashes the branches above them. Add no change meanwhile. @returns the root */
  rehash(): Steps<string>;
  /** Reads the tree as the last `rehash` left it. Its steps must be finished. */
  pathTo(keyHash: string): TreePath;
};

export const emptyRoot = "\0".repeat(hashBytes);

type Tree<Item> = {
  readonly sha256: Sha256;
  readonly reader: ItemReader<Item>;
  readonly nodes: Nodes<Item>;
  /** Invariant: all branches above a stale branch are stale. */
  root: number;
  /** A new leaf for each change that is not applied yet, oldest first. The number is negated for a removal. */
  changes: number[];
};

export function createStateTree<Item>(sha256: Sha256, reader: ItemReader<Item>): StateTree<Item> {
  const tree: Tree<Item> = { sha256, reader, nodes: new Nodes(), root: none, changes: [] };
  return {
    set: (item) => set(tree, item),
    remove: (item) => remove(tree, item),
    rehash: () => rehash(tree),
    pathTo: (keyHash) => pathTo(tree, keyHash),
  };
}

const keyHashBits = 8 * hashBytes;
const prefixBits = 32;

function set<Item>({ nodes, reader, sha256, changes }: Tree<Item>, item: Item): void {
  const keyHash = reader.hashKey(item);
  const leaf = nodes.addLeaf(hashPrefix(keyHash), item);
  nodes.setHash(leaf, hashPair(sha256, 0, keyHash, reader.hashRecord(item)));
  changes.push(leaf);
}

function remove<Item>({ nodes, reader, changes }: Tree<Item>, item: Item): void {
  changes.push(-nodes.addLeaf(hashPrefix(reader.hashKey(item)), item));
}

/** The number of items per step for each kind of work. A step takes about 0.1 ms. */
const groupedAtOnce = 4_096;
const appliedAtOnce = 16;
const branchesAtOnce = 100;

function* rehash<Item>(tree: Tree<Item>): Steps<string> {
  const { nodes, changes } = tree;
  tree.changes = [];
  const depth = Math.max(0, Math.ceil(Math.log2(changes.length / appliedAtOnce)));
  // The changes in each subtree at that depth form a linked list of their positions, terminated by -1.
  const listHeads = new Int32Array(2 ** depth).fill(-1);
  const listLinks = new Int32Array(changes.length);
  for (let index = changes.length - 1; index >= 0; index -= 1) {
    const prefix = nodes.getPrefix(-Math.abs(changes[index] ?? none));
    const subtree = depth === 0 ? 0 : prefix >>> (prefixBits - depth);
    listLinks[index] = listHeads[subtree] ?? -1;
    listHeads[subtree] = index;
    if (index > 0 && index % groupedAtOnce === 0) yield;
  }
  for (const [subtree, first] of listHeads.entries()) {
    for (let index = first; index >= 0; index = listLinks[index] ?? -1) {
      const change = changes[index] ?? none;
      if (isLeaf(change)) insertLeaf(tree, change);
      else removeLeaf(tree, -change);
    }
    // The root of this subtree may still get another parent, so it is hashed at the end.
    const top = findSubtreeTop(tree, subtree, depth);
    if (nodes.isStale(top)) yield* hashStale(tree, [top], 1);
    if (depth > 0) yield;
  }
  if (nodes.isStale(tree.root)) yield* hashStale(tree, [tree.root], 0);
  return tree.root === none ? emptyRoot : nodes.getHash(tree.root);
}

/** The first node at or below `depth` on the path to a subtree. @param subtree the first `depth` bits of its keys */
function findSubtreeTop<Item>({ nodes, root }: Tree<Item>, subtree: number, depth: number): number {
  let node = root;
  while (isBranch(node) && nodes.getDepth(node) < depth) {
    node = nodes.getChild(node, (subtree >>> (depth - 1 - nodes.getDepth(node))) & 1);
  }
  return node;
}

/** Links a new leaf into the tree. It replaces any leaf with the same key. */
function insertLeaf<Item>(tree: Tree<Item>, leaf: number): void {
  const { nodes } = tree;
  const nearest = nearestLeaf(tree, leaf);
  if (nearest === none || haveSameKey(tree, nearest, leaf)) {
    link(tree, markPath(tree, leaf, keyHashBits), leaf, leaf);
    if (nearest !== none) nodes.free(nearest);
    return;
  }
  const depth = sharedBits(tree, nearest, leaf);
  const parent = markPath(tree, leaf, depth);
  const sibling = parent === none ? tree.root : childTowards(tree, parent, leaf);
  // The sibling gets another parent, so its hash includes fewer branches with one child.
  if (isBranch(sibling)) nodes.markStale(sibling);
  const branch =
    keyBit(tree, leaf, depth) === 0
      ? nodes.addBranch(depth, leaf, sibling)
      : nodes.addBranch(depth, sibling, leaf);
  link(tree, parent, leaf, branch);
}

/** @param keyLeaf a leaf outside the tree that identifies the key; it is freed as well */
function removeLeaf<Item>(tree: Tree<Item>, keyLeaf: number): void {
  const { nodes } = tree;
  const leaf = nearestLeaf(tree, keyLeaf);
  if (leaf !== none && haveSameKey(tree, leaf, keyLeaf)) {
    const parent = markPath(tree, leaf, keyHashBits);
    if (parent === none) tree.root = none;
    else {
      const depth = nodes.getDepth(parent);
      const sibling = nodes.getChild(parent, 1 - keyBit(tree, leaf, depth));
      if (isBranch(sibling)) nodes.markStale(sibling);
      link(tree, markPath(tree, leaf, depth), leaf, sibling);
      nodes.free(parent);
    }
    nodes.free(leaf);
  }
  nodes.free(keyLeaf);
}

/** @returns a leaf in the tree that shares the most leading bits with this one; `none` in an empty tree */
function nearestLeaf<Item>(tree: Tree<Item>, leaf: number): number {
  let node = tree.root;
  while (isBranch(node)) node = childTowards(tree, node, leaf);
  return node;
}

function haveSameKey<Item>({ nodes, reader }: Tree<Item>, older: number, newer: number): boolean {
  if (nodes.getPrefix(older) !== nodes.getPrefix(newer)) return false;
  return reader.isSameKey(nodes.getItem(older), nodes.getItem(newer));
}

/** A bit of the hash of a leaf's key. Bits beyond the prefix are rarely needed, and are computed again. */
function keyBit<Item>({ nodes, reader }: Tree<Item>, leaf: number, bit: number): number {
  if (bit >= prefixBits) return bitAt(reader.hashKey(nodes.getItem(leaf)), bit);
  return (nodes.getPrefix(leaf) >>> (prefixBits - 1 - bit)) & 1;
}

/** The number of leading bits that the hashes of two different keys have in common. */
function sharedBits<Item>(tree: Tree<Item>, a: number, b: number): number {
  let bits = Math.clz32(tree.nodes.getPrefix(a) ^ tree.nodes.getPrefix(b));
  while (bits < keyHashBits && keyBit(tree, a, bits) === keyBit(tree, b, bits)) bits += 1;
  return bits;
}

/** Marks the branches on the path to a leaf's key above `depth` as stale. @returns the last of them, or `none` */
function markPath<Item>(tree: Tree<Item>, leaf: number, depth: number): number {
  const { nodes } = tree;
  let last = none;
  for (let node = tree.root; isBranch(node) && nodes.getDepth(node) < depth;) {
    nodes.markStale(node);
    last = node;
    node = childTowards(tree, node, leaf);
  }
  return last;
}

function childTowards<Item>(tree: Tree<Item>, branch: number, leaf: number): number {
  return tree.nodes.getChild(branch, keyBit(tree, leaf, tree.nodes.getDepth(branch)));
}

/** Replaces the parent's child on the path to a leaf's key. The root counts as the child of `none`. */
function link<Item>(tree: Tree<Item>, parent: number, leaf: number, child: number): void {
  if (parent === none) tree.root = child;
  else tree.nodes.setChild(parent, keyBit(tree, leaf, tree.nodes.getDepth(parent)), child);
}

/**
 * Hashes stale branches, children before their parents.
 *
 * @param path stale branches, each a child of the one before
 * @param keptCount how many branches at the start of the path stay stale; 0 only if it starts at the root
 */
function* hashStale<Item>(tree: Tree<Item>, path: number[], keptCount: number): Steps<void> {
  while (!hashSome(tree, path, keptCount)) yield;
}

/** @returns true if no stale branch is left to hash */
function hashSome<Item>(tree: Tree<Item>, path: number[], keptCount: number): boolean {
  const { nodes } = tree;
  for (let hashed = 0; hashed < branchesAtOnce;) {
    const branch = path.at(-1);
    if (branch === undefined) return true;
    const left = nodes.getChild(branch, 0);
    const next = nodes.isStale(left) ? left : nodes.getChild(branch, 1);
    if (nodes.isStale(next)) {
      path.push(next);
      continue;
    }
    if (path.length === keptCount) return true;
    path.pop();
    const parent = path.at(-1);
    const depth = parent === undefined ? 0 : nodes.getDepth(parent) + 1;
    nodes.setHash(branch, hashAtDepth(tree, branch, depth));
    hashed += 1;
  }
  return false;
}

/** The hash of the subtree at `depth` that holds this branch and nothing else. Its children must not be stale. */
function hashAtDepth<Item>(tree: Tree<Item>, branch: number, depth: number): string {
  const { nodes, sha256 } = tree;
  input[0] = 1;
  nodes.copyHash(nodes.getChild(branch, 0), inputWords, 1);
  nodes.copyHash(nodes.getChild(branch, 1), inputWords, 1 + hashWords);
  let hash = sha256(input);
  for (let bit = nodes.getDepth(branch) - 1; bit >= depth; bit -= 1) {
    const isToRight = sharedBit(tree, branch, bit) === 1;
    hash = isToRight ? branchHash(sha256, emptyRoot, hash) : branchHash(sha256, hash, emptyRoot);
  }
  return hash;
}

/** A bit before the branch's depth. It is the same for all keys below the branch. */
function sharedBit<Item>(tree: Tree<Item>, branch: number, bit: number): number {
  let node = branch;
  while (isBranch(node)) node = tree.nodes.getChild(node, 0);
  return keyBit(tree, node, bit);
}

function pathTo<Item>(tree: Tree<Item>, keyHash: string): TreePath {
  const { nodes, reader } = tree;
  const siblings: string[] = [];
  let node = tree.root;
  while (isBranch(node)) {
    const depth = siblings.length;
    const side = bitAt(keyHash, depth);
    if (depth === nodes.getDepth(node)) {
      siblings.push(nodes.getHash(nodes.getChild(node, 1 - side)));
      node = nodes.getChild(node, side);
    } else if (side === sharedBit(tree, node, depth)) siblings.push(emptyRoot);
    else {
      siblings.push(hashAtDepth(tree, node, depth + 1));
      node = none;
    }
  }
  if (!isLeaf(node)) return { siblings, leaf: null };
  const item = nodes.getItem(node);
  const leaf = { keyHash: reader.hashKey(item), recordHash: reader.hashRecord(item) };
  return { siblings, leaf };
}

/**
 * The root that a path leads to. If the path is valid, that is the tree's root.
 *
 * @returns null when the leaf cannot be at the end of this key's path
 */
export function rootOfPath(
  sha256: Sha256,
  keyHash: string,
  { siblings, leaf }: TreePath,
): string | null {
  const depth = siblings.length;
  for (let bit = 0; leaf !== null && bit < depth; bit += 1) {
    if (bitAt(leaf.keyHash, bit) !== bitAt(keyHash, bit)) return null;
  }
  let hash = leaf === null ? emptyRoot : leafHash(sha256, leaf);
  for (let bit = depth - 1; bit >= 0; bit -= 1) {
    const sibling = siblings[bit] ?? "";
    const isToRight = bitAt(keyHash, bit) === 1;
    hash = isToRight ? branchHash(sha256, sibling, hash) : branchHash(sha256, hash, sibling);
  }
  return hash;
}

// Reused by every call: nothing else runs between filling and hashing it.
const inputWords = new Int32Array(1 + 2 * hashWords);
/** The kind is the last byte of the first word, so that the two hashes can be copied word by word. */
const input = new Uint8Array(inputWords.buffer, 3);

function leafHash(sha256: Sha256, { keyHash, recordHash }: Leaf): string {
  return hashPair(sha256, 0, keyHash, recordHash);
}

function branchHash(sha256: Sha256, left: string, right: string): string {
  return hashPair(sha256, 1, left, right);
}

function hashPair(sha256: Sha256, kind: number, first: string, second: string): string {
  input[0] = kind;
  writeHashBytes(first, input, 1);
  writeHashBytes(second, input, 1 + hashBytes);
  return sha256(input);
}

function writeHashBytes(hash: string, to: Uint8Array, start: number): void {
  for (let index = 0; index < hashBytes; index += 1) to[start + index] = hash.charCodeAt(index);
}

/** The first 32 bits, as a signed integer. */
function hashPrefix(hash: string): number {
  let prefix = 0;
  for (let index = 0; index < 4; index += 1) prefix = (prefix << 8) | hash.charCodeAt(index);
  return prefix;
}

function bitAt(hash: string, depth: number): number {
  return (hash.charCodeAt(depth >>> 3) >>> (7 - (depth & 7))) & 1;
}
