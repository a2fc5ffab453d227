/**
 * A Merkle tree over the keys. Its root proves what each key holds, and that there are no other keys.
 *
 * It is a binary trie by the bits of a key's hash. A subtree with one leaf is that leaf, and an empty subtree is 32
 * zeros. So its shape depends only on its content, not on the order of the changes. A proof has about log2(number
 * of keys) hashes, and a few more.
 *
 * A leaf is SHA-256(0 ‖ the key's hash ‖ the record's hash), a branch SHA-256(1 ‖ left ‖ right).
 *
 * Only branches with two children are stored, as in a crit-bit tree. Each keeps the hash that its parent needs, which
 * includes the branches with one child between the two. A leaf keeps its hash and refers to the item that it stands for.
 * A change marks the branches above it as stale, and `rehash` then hashes each of them once.
 */
import type { Steps } from "./steps.ts";
import { hashBytes, isBranch, isLeaf, Nodes, none } from "./treeNodes.ts";

/** SHA-256 as text with one character per byte. It is passed in because the store imports nothing. */
export type Sha256 = (bytes: Uint8Array) => string;

/** Hashes are text with one character per byte. */
export type Leaf = { readonly keyHash: string; readonly recordHash: string };

/** The path from the root to a key's place. */
export type TreePath = {
  /** The sibling hashes along the path, from the root down. */
  readonly siblings: readonly string[];
  /** The leaf where the path ends: this key's, or the only other one in that subtree; null if it is empty. */
  readonly leaf: Leaf | null;
};

/** How the tree reads its items. An item must give the same hashes for as long as it is in the tree. */
export type ItemReader<Item> = {
  keyHashOf(item: Item): string;
  recordHashOf(item: Item): string;
  isSameKey(a: Item, b: Item): boolean;
};

export type StateTree<Item> = {
  /** Adds the item, or replaces the one with the same key. */
  set(item: Item): void;
  /** Removes the item with the same key, if there is one. */
  remove(item: Item): void;
  /** Hashes the branches above all changes. The tree must not change meanwhile. @returns the root */
  rehash(): Steps<string>;
  /** Requires that the tree has not changed since `rehash`. */
  pathTo(keyHash: string): TreePath;
};

export const emptyRoot = "\0".repeat(hashBytes);

type Tree<Item> = {
  readonly sha256: Sha256;
  readonly reader: ItemReader<Item>;
  readonly nodes: Nodes<Item>;
  /** Invariant: all branches above a stale branch are stale. */
  root: number;
};

export function createStateTree<Item>(sha256: Sha256, reader: ItemReader<Item>): StateTree<Item> {
  const tree: Tree<Item> = { sha256, reader, nodes: new Nodes(), root: none };
  return {
    set: (item) => set(tree, item),
    remove: (item) => remove(tree, item),
    rehash: () => rehash(tree),
    pathTo: (keyHash) => pathTo(tree, keyHash),
  };
}

const keyHashBits = 8 * hashBytes;
const prefixBits = 32;

function set<Item>(tree: Tree<Item>, item: Item): void {
  const { nodes, reader, sha256 } = tree;
  const keyHash = reader.keyHashOf(item);
  const hash = hashPair(sha256, 0, keyHash, reader.recordHashOf(item));
  const nearest = nearestLeaf(tree, keyHash);
  if (holdsKey(tree, nearest, keyHash, item)) {
    nodes.setItem(nearest, item);
    nodes.setHash(nearest, hash);
    markPath(tree, keyHash, keyHashBits);
    return;
  }
  const leaf = nodes.addLeaf(prefixOf(keyHash), item);
  nodes.setHash(leaf, hash);
  if (nearest === none) {
    tree.root = leaf;
    return;
  }
  const depth = sharedBits(tree, nearest, keyHash);
  const parent = markPath(tree, keyHash, depth);
  const sibling = childTowards(tree, parent, keyHash);
  // The sibling gets another parent, so its hash includes fewer branches with one child.
  if (isBranch(sibling)) nodes.markStale(sibling);
  const branch =
    bitOf(keyHash, depth) === 0
      ? nodes.addBranch(depth, leaf, sibling)
      : nodes.addBranch(depth, sibling, leaf);
  link(tree, parent, keyHash, branch);
}

function remove<Item>(tree: Tree<Item>, item: Item): void {
  const { nodes, reader } = tree;
  const keyHash = reader.keyHashOf(item);
  const leaf = nearestLeaf(tree, keyHash);
  if (!holdsKey(tree, leaf, keyHash, item)) return;
  const parent = markPath(tree, keyHash, keyHashBits);
  nodes.free(leaf);
  if (parent === none) {
    tree.root = none;
    return;
  }
  const depth = nodes.depthOf(parent);
  const sibling = nodes.childOf(parent, 1 - bitOf(keyHash, depth));
  if (isBranch(sibling)) nodes.markStale(sibling);
  link(tree, markPath(tree, keyHash, depth), keyHash, sibling);
  nodes.free(parent);
}

/** @returns a leaf whose key's hash begins with as many of the same bits as any other; `none` in an empty tree */
function nearestLeaf<Item>({ nodes, root }: Tree<Item>, keyHash: string): number {
  let node = root;
  while (isBranch(node)) node = nodes.childOf(node, bitOf(keyHash, nodes.depthOf(node)));
  return node;
}

function holdsKey<Item>(tree: Tree<Item>, leaf: number, keyHash: string, item: Item): boolean {
  const { nodes, reader } = tree;
  if (leaf === none || nodes.prefixOf(leaf) !== prefixOf(keyHash)) return false;
  return reader.isSameKey(nodes.itemOf(leaf), item);
}

/** The number of leading bits that the hash of the leaf's key has in common with `keyHash`. */
function sharedBits<Item>({ nodes, reader }: Tree<Item>, leaf: number, keyHash: string): number {
  let bits = Math.clz32(nodes.prefixOf(leaf) ^ prefixOf(keyHash));
  if (bits < prefixBits) return bits;
  const other = reader.keyHashOf(nodes.itemOf(leaf));
  while (bits < keyHashBits && bitOf(other, bits) === bitOf(keyHash, bits)) bits += 1;
  return bits;
}

/** Marks the branches on a key's path above `depth` as stale. @returns the last of them, or `none` */
function markPath<Item>({ nodes, root }: Tree<Item>, keyHash: string, depth: number): number {
  let last = none;
  for (let node = root; isBranch(node) && nodes.depthOf(node) < depth; ) {
    nodes.markStale(node);
    last = node;
    node = nodes.childOf(node, bitOf(keyHash, nodes.depthOf(node)));
  }
  return last;
}

/** The child on a key's path. The root counts as the child of `none`. */
function childTowards<Item>({ nodes, root }: Tree<Item>, parent: number, keyHash: string): number {
  return parent === none ? root : nodes.childOf(parent, bitOf(keyHash, nodes.depthOf(parent)));
}

/** Replaces the child that `childTowards` returns. */
function link<Item>(tree: Tree<Item>, parent: number, keyHash: string, child: number): void {
  if (parent === none) tree.root = child;
  else tree.nodes.setChild(parent, bitOf(keyHash, tree.nodes.depthOf(parent)), child);
}

/** Takes about 0.1 ms. */
const branchesAtOnce = 100;

function* rehash<Item>(tree: Tree<Item>): Steps<string> {
  const { nodes, root } = tree;
  const path = nodes.isStale(root) ? [root] : [];
  while (!rehashSome(tree, path)) yield;
  return root === none ? emptyRoot : nodes.hashOf(root);
}

/**
 * Hashes stale branches, children before their parents.
 *
 * @param path the stale branches from the root down to the one to continue with
 * @returns whether none is left
 */
function rehashSome<Item>(tree: Tree<Item>, path: number[]): boolean {
  const { nodes } = tree;
  for (let hashed = 0; hashed < branchesAtOnce; ) {
    const branch = path.at(-1);
    if (branch === undefined) return true;
    const left = nodes.childOf(branch, 0);
    const next = nodes.isStale(left) ? left : nodes.childOf(branch, 1);
    if (nodes.isStale(next)) {
      path.push(next);
      continue;
    }
    path.pop();
    const parent = path.at(-1);
    const depth = parent === undefined ? 0 : nodes.depthOf(parent) + 1;
    nodes.setHash(branch, hashAtDepth(tree, branch, depth));
    hashed += 1;
  }
  return false;
}

/** The hash of the subtree at `depth` that holds this branch and nothing else. Its children must not be stale. */
function hashAtDepth<Item>(tree: Tree<Item>, branch: number, depth: number): string {
  const { nodes, sha256 } = tree;
  input[0] = 1;
  nodes.copyHash(nodes.childOf(branch, 0), input, 1);
  nodes.copyHash(nodes.childOf(branch, 1), input, 1 + hashBytes);
  let hash = sha256(input);
  for (let bit = nodes.depthOf(branch) - 1; bit >= depth; bit -= 1) {
    const isToRight = sharedBitOf(tree, branch, bit) === 1;
    hash = isToRight ? branchHash(sha256, emptyRoot, hash) : branchHash(sha256, hash, emptyRoot);
  }
  return hash;
}

/** A bit before the branch's depth. It is the same for all keys below the branch. */
function sharedBitOf<Item>({ nodes, reader }: Tree<Item>, branch: number, bit: number): number {
  let node = branch;
  while (isBranch(node)) node = nodes.childOf(node, 0);
  if (bit >= prefixBits) return bitOf(reader.keyHashOf(nodes.itemOf(node)), bit);
  return (nodes.prefixOf(node) >>> (prefixBits - 1 - bit)) & 1;
}

function pathTo<Item>(tree: Tree<Item>, keyHash: string): TreePath {
  const { nodes, reader } = tree;
  const siblings: string[] = [];
  let node = tree.root;
  while (isBranch(node)) {
    const depth = siblings.length;
    const side = bitOf(keyHash, depth);
    if (depth === nodes.depthOf(node)) {
      siblings.push(nodes.hashOf(nodes.childOf(node, 1 - side)));
      node = nodes.childOf(node, side);
    } else if (side === sharedBitOf(tree, node, depth)) siblings.push(emptyRoot);
    else {
      siblings.push(hashAtDepth(tree, node, depth + 1));
      node = none;
    }
  }
  if (!isLeaf(node)) return { siblings, leaf: null };
  const item = nodes.itemOf(node);
  const leaf = { keyHash: reader.keyHashOf(item), recordHash: reader.recordHashOf(item) };
  return { siblings, leaf };
}

/**
 * The root that a path leads to. If the path is right, it is the tree's root.
 *
 * @returns null when the leaf cannot stand at the end of this key's path
 */
export function rootOfPath(
  sha256: Sha256,
  keyHash: string,
  { siblings, leaf }: TreePath,
): string | null {
  const depth = siblings.length;
  for (let bit = 0; leaf !== null && bit < depth; bit += 1) {
    if (bitOf(leaf.keyHash, bit) !== bitOf(keyHash, bit)) return null;
  }
  let hash = leaf === null ? emptyRoot : leafHash(sha256, leaf);
  for (let bit = depth - 1; bit >= 0; bit -= 1) {
    const sibling = siblings[bit] ?? "";
    const isToRight = bitOf(keyHash, bit) === 1;
    hash = isToRight ? branchHash(sha256, sibling, hash) : branchHash(sha256, hash, sibling);
  }
  return hash;
}

// Reused by every call: nothing else runs between filling and hashing it.
const input = new Uint8Array(1 + 2 * hashBytes);

function leafHash(sha256: Sha256, { keyHash, recordHash }: Leaf): string {
  return hashPair(sha256, 0, keyHash, recordHash);
}

function branchHash(sha256: Sha256, left: string, right: string): string {
  return hashPair(sha256, 1, left, right);
}

function hashPair(sha256: Sha256, kind: number, first: string, second: string): string {
  input[0] = kind;
  write(first, input, 1);
  write(second, input, 1 + hashBytes);
  return sha256(input);
}

function write(hash: string, to: Uint8Array, start: number): void {
  for (let at = 0; at < hashBytes; at += 1) to[start + at] = hash.charCodeAt(at);
}

/** The first 32 bits, as a signed integer. */
function prefixOf(hash: string): number {
  let prefix = 0;
  for (let at = 0; at < 4; at += 1) prefix = (prefix << 8) | hash.charCodeAt(at);
  return prefix;
}

function bitOf(hash: string, depth: number): number {
  return (hash.charCodeAt(depth >>> 3) >>> (7 - (depth & 7))) & 1;
}
