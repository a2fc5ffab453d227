import { expect, test } from "vitest";
import {
  createSubtreeLookup,
  emptyFrontier,
  inclusionPath,
} from "../../../../node/src/consensus/checkpoints/merkle.ts";
import { createSubtreeCache } from "../../../../node/src/runtime/proofs/subtrees.ts";
import { sha256Tree } from "../../../../node/src/storage/digest.ts";
import { createEntries, listHashes } from "../../../support/signedCheckpoints.ts";

const size = 1_000;
const hashes = listHashes(createEntries(size));

function computeAllPaths(cache: ReturnType<typeof createSubtreeCache>): void {
  const hashAt = (index: number) => hashes[index - 1] ?? expect.unreachable();
  const subtreeAt = createSubtreeLookup(emptyFrontier, hashAt, sha256Tree, cache.getOrCompute);
  for (let index = 1; index <= size; index += 1)
    inclusionPath({ index, size }, subtreeAt, sha256Tree);
}

test("the cache holds at most one subtree for every sixteen entries", () => {
  const cache = createSubtreeCache();
  computeAllPaths(cache);
  expect(cache.size()).toBeGreaterThan(size / 32);
  expect(cache.size()).toBeLessThanOrEqual(size / 16);
});

test("the cache drops subtrees before the start of the log, and does not add them again", () => {
  const cache = createSubtreeCache();
  computeAllPaths(cache);
  cache.forget(size - 100);
  expect(cache.size()).toBeLessThanOrEqual(100 / 16);
  computeAllPaths(cache);
  expect(cache.size()).toBeLessThanOrEqual(100 / 16);
});
