import * as fc from "fast-check";
import { expect, test } from "vitest";
import { sha256Bytes } from "../../../node/src/storage/digest.ts";
import {
  createStateTree,
  emptyRoot,
  type Leaf,
  rootOfPath,
  type Sha256,
  type TreePath,
} from "../../../node/src/store/stateTree.ts";
import { finish } from "../../../node/src/store/steps.ts";

/** `recordHash` is null for a deletion. */
type LeafChange = { readonly keyHash: string; readonly recordHash: string | null };

function createTree(sha256: Sha256) {
  const tree = createStateTree<LeafChange>(sha256, {
    hashKey: (item) => item.keyHash,
    hashRecord: (item) => item.recordHash ?? expect.fail(),
    isSameKey: (a, b) => a.keyHash === b.keyHash,
  });
  return {
    update(changes: readonly LeafChange[]): void {
      for (const change of changes) {
        if (change.recordHash === null) tree.remove(change);
        else tree.set(change);
      }
      finish(tree.rehash());
    },
    root: () => finish(tree.rehash()),
    pathTo: tree.pathTo,
  };
}

const hashText = (text: string) => sha256Bytes(Buffer.from(text, "latin1"));
const getBit = (hash: string, bit: number) => (hash.charCodeAt(bit >> 3) >> (7 - (bit % 8))) & 1;
const onSide = (leaves: readonly Leaf[], depth: number, side: number) =>
  leaves.filter((leaf) => getBit(leaf.keyHash, depth) === side);

/** The root, computed directly from the definition of the tree. */
function definedRoot(leaves: readonly Leaf[], depth = 0): string {
  const [first] = leaves;
  if (first === undefined) return emptyRoot;
  if (leaves.length === 1) return hashText(`\0${first.keyHash}${first.recordHash}`);
  const children = [0, 1].map((side) => definedRoot(onSide(leaves, depth, side), depth + 1));
  return hashText(`\x01${children.join("")}`);
}

function definedPath(leaves: readonly Leaf[], queriedKey: string, depth = 0): TreePath {
  if (leaves.length <= 1) return { siblings: [], leaf: leaves[0] ?? null };
  const side = getBit(queriedKey, depth);
  const { siblings, leaf } = definedPath(onSide(leaves, depth, side), queriedKey, depth + 1);
  return { siblings: [definedRoot(onSide(leaves, depth, 1 - side), depth + 1), ...siblings], leaf };
}

/** Few different keys, whose hashes share long prefixes. */
const keyHash = fc
  .tuple(fc.constantFrom("\0", "\x80", "\xff"), fc.constantFrom("\0", "\x01", "\x80"), fc.nat(3))
  .map(([first, second, last]) => first + second.repeat(30) + String.fromCharCode(last));
const recordHash = fc.option(fc.nat(9).map((value) => String(value).repeat(32)));
const batches = fc.array(
  fc.uniqueArray(fc.record({ keyHash, recordHash }), { selector: (change) => change.keyHash }),
);

const toFinalState = (changes: readonly LeafChange[][]) =>
  new Map(changes.flat().map((change) => [change.keyHash, change.recordHash]));

test("the Merkle root depends only on the keys and their values", async () => {
  await fc.assert(
    fc.property(batches, (changes) => {
      const tree = createTree(sha256Bytes);
      for (const batch of changes) tree.update(batch);
      const atOnce = createTree(sha256Bytes);
      const held = [...toFinalState(changes)].filter(([, record]) => record !== null);
      atOnce.update(held.map(([key, record]) => ({ keyHash: key, recordHash: record })).reverse());
      expect(tree.root()).toBe(atOnce.root());
      expect(tree.root() === emptyRoot).toBe(held.length === 0);
    }),
  );
});

test("a proof leads to the root, and shows the key's value or its absence", async () => {
  await fc.assert(
    fc.property(batches, keyHash, (changes, queriedKey) => {
      const tree = createTree(sha256Bytes);
      for (const batch of changes) tree.update(batch);
      const proof = tree.pathTo(queriedKey);
      expect(rootOfPath(sha256Bytes, queriedKey, proof)).toBe(tree.root());
      const found = proof.leaf?.keyHash === queriedKey ? proof.leaf.recordHash : null;
      expect(found).toBe(toFinalState(changes).get(queriedKey) ?? null);
    }),
  );
});

test("a key's proof cannot be passed off as proof of another key's absence", () => {
  const tree = createTree(sha256Bytes);
  const keys = ["\0", "\x40", "\x80", "\xc0"].map((first) => first.padEnd(32, "x"));
  tree.update(keys.map((key) => ({ keyHash: key, recordHash: key })));
  const [first = "", second = ""] = keys;
  // The other key's leaf is elsewhere: its path branches off from this one's.
  expect(rootOfPath(sha256Bytes, first, tree.pathTo(second))).toBeNull();
  const { siblings } = tree.pathTo(first);
  expect(rootOfPath(sha256Bytes, first, { siblings, leaf: null })).not.toBe(tree.root());
});

test("with four thousand keys a proof has about fourteen hashes", () => {
  const tree = createTree(sha256Bytes);
  const count = 4_000;
  const keys = Array.from({ length: count }, (_, at) => sha256Bytes(Buffer.from(String(at))));
  tree.update(keys.map((key) => ({ keyHash: key, recordHash: key })));
  const lengths = keys.slice(0, 1_000).map((key) => tree.pathTo(key).siblings.length);
  expect(lengths.reduce((sum, each) => sum + each, 0) / 1_000).toBeLessThan(15);
  expect(Math.max(...lengths)).toBeLessThan(30);
});

test("roots and paths follow the definition of the tree after every batch of changes", async () => {
  const spread = fc.nat(40).map((number) => hashText(String(number)));
  const anyKey = fc.oneof(keyHash, spread);
  const batch = fc.array(fc.record({ keyHash: anyKey, recordHash }), {
    maxLength: 80,
    size: "max",
  });
  await fc.assert(
    fc.property(fc.array(batch, { maxLength: 5 }), anyKey, (changes, queriedKey) => {
      const tree = createTree(sha256Bytes);
      for (const [at, each] of changes.entries()) {
        tree.update(each);
        const leaves = [...toFinalState(changes.slice(0, at + 1))].flatMap(([key, record]) =>
          record === null ? [] : [{ keyHash: key, recordHash: record }],
        );
        expect(tree.root()).toBe(definedRoot(leaves));
        expect(tree.pathTo(queriedKey)).toEqual(definedPath(leaves, queriedKey));
      }
    }),
    { seed: 1, numRuns: 12 },
  );
});

test("building a tree hashes each leaf and each branch once", () => {
  const inputs: string[] = [];
  const tree = createTree((bytes) => {
    inputs.push(Buffer.from(bytes).toString("latin1"));
    return sha256Bytes(bytes);
  });
  const keys = Array.from({ length: 3_000 }, (_, at) => hashText(String(at)));
  tree.update(keys.map((key) => ({ keyHash: key, recordHash: key })));
  expect(new Set(inputs).size).toBe(inputs.length);
  // A random binary trie has about 1.44 branches for each leaf.
  expect(inputs.length / keys.length).toBeLessThan(2.5);
});
