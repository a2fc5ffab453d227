import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  createSubtreeLookup,
  emptyFrontier,
  extend,
  inclusionPath,
  rootOf,
  rootOfPath,
} from "../../../node/src/consensus/checkpoints/merkle.ts";
import type { Hash } from "../../../node/src/consensus/state/ids.ts";
import { plainPath, plainRoot, sha256, plainTree as tree } from "../../support/plainTree.ts";

/** More than 64, so that there are trees of all shapes on both sides of a power of two. */
const sizeMax = 70;
const hashes = Array.from({ length: 130 }, (_, index) => sha256(Buffer.from(`entry ${index + 1}`)));
const hashesUpTo = (size: number): Hash[] => hashes.slice(0, size);

/** The path as computed by a replica whose log begins after entry `before`. */
function computePath(position: { index: number; size: number }, before: number): readonly Hash[] {
  const entries = hashesUpTo(position.size);
  const frontier = extend(emptyFrontier, entries.slice(0, before), tree);
  const hashAt = (index: number): Hash => {
    expect(index).toBeGreaterThan(before);
    return entries[index - 1] as Hash;
  };
  return inclusionPath(position, createSubtreeLookup(frontier, hashAt, tree), tree);
}

test("the root of the incremental Merkle tree equals the RFC 9162 tree head at every size", () => {
  const entries = hashesUpTo(130);
  let frontier = emptyFrontier;
  for (const [index, entry] of entries.entries()) {
    frontier = extend(frontier, [entry], tree);
    expect(rootOf(frontier, tree)).toBe(plainRoot(entries.slice(0, index + 1)));
  }
});

test("an empty tree has no root", () => {
  expect(rootOf(emptyFrontier, tree)).toBeNull();
});

const positions = fc
  .integer({ min: 1, max: sizeMax })
  .chain((size) => fc.tuple(fc.constant(size), fc.integer({ min: 1, max: size })))
  .chain(([size, index]) =>
    fc.record({
      size: fc.constant(size),
      index: fc.constant(index),
      before: fc.integer({ min: 0, max: index - 1 }),
    }),
  );

test("the Merkle path of any retained entry leads to the root, wherever the log was compacted", async () => {
  await fc.assert(
    fc.property(positions, ({ size, index, before }) => {
      const entries = hashesUpTo(size);
      const entryHash = entries[index - 1] as Hash;
      const path = computePath({ index, size }, before);
      expect(path).toEqual(plainPath(index, entries));
      expect(rootOfPath({ index, size, entryHash }, path, tree)).toBe(plainRoot(entries));
    }),
    { numRuns: 500 },
  );
});

test("a compacted entry has no Merkle path", () => {
  expect(() => computePath({ index: 3, size: 9 }, 4)).toThrow("the log begins after entry 4");
});

test("a Merkle path is not valid for another entry, index or tree size", async () => {
  await fc.assert(
    fc.property(
      positions,
      fc.integer({ min: 1, max: sizeMax }),
      ({ size, index, before }, other) => {
        fc.pre(other !== index && other !== size);
        const entries = hashesUpTo(size);
        const path = computePath({ index, size }, before);
        const entryHash = entries[index - 1] as Hash;
        const root = plainRoot(entries);
        expect(rootOfPath({ index: other, size, entryHash }, path, tree)).not.toBe(root);
        const forged = sha256(Buffer.from("forged"));
        expect(rootOfPath({ index, size, entryHash: forged }, path, tree)).not.toBe(root);
        expect(rootOfPath({ index, size, entryHash }, path.slice(1), tree) === root).toBe(
          path.length === 0,
        );
      },
    ),
  );
});
