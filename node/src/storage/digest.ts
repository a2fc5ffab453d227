/**
 * The hashes of the log and the store. The log's chain is hashed once per entry on the hot path, so
 * this uses the one-shot `hash`.
 */
import { hash as hashOf, randomFillSync } from "node:crypto";
import type { TreeHash } from "../consensus/checkpoints/merkle.ts";
import { type Hash, hash } from "../consensus/state/ids.ts";
import type { MakeSalt } from "../stateMachine/transaction.ts";
import { toBytes } from "../store/bytes.ts";
import type { Sha256 } from "../store/stateTree.ts";
import { saltBytes } from "../store/writes.ts";

const hashBytes = 32;
// Reused by every call: nothing is awaited between filling and hashing it.
const scratch = Buffer.alloc(8192);

/** SHA-256 over the 32 bytes of `previous` (64 hex digits) and then `bytes`, as 64 hex digits. */
export function sha256Chain(previous: Hash, bytes: Uint8Array): Hash {
  const length = hashBytes + bytes.length;
  const input = length <= scratch.length ? scratch.subarray(0, length) : Buffer.alloc(length);
  input.write(previous, 0, hashBytes, "hex");
  input.set(bytes, hashBytes);
  return hash(hashOf("sha256", input, "hex"));
}

/** For the store, as text with one character per byte. */
export const sha256Bytes: Sha256 = (bytes) => hashOf("sha256", bytes, "latin1");

/** Salts and the keys of masks are generated in batches, because generating them one by one costs ten times as much. */
const random = Buffer.alloc(4_096);
let randomUsed = random.length;

/** @returns where the bytes begin in `random` */
function drawRandom(length: number): number {
  if (randomUsed + length > random.length) {
    randomFillSync(random);
    randomUsed = 0;
  }
  randomUsed += length;
  return randomUsed - length;
}

export const makeSalt: MakeSalt = () => {
  const start = drawRandom(saltBytes);
  return toBytes(random.toString("latin1", start, start + saltBytes));
};

/** Overwrites the first `length` bytes, at most 4,096. */
export function fillRandomly(target: Uint8Array, length: number): void {
  const start = drawRandom(length);
  random.copy(target, 0, start, start + length);
}

const leafBytes = scratch.subarray(0, 1 + hashBytes);
const nodeBytes = scratch.subarray(0, 1 + 2 * hashBytes);

/**
 * The hashes of the log's Merkle tree (RFC 9162): the first byte distinguishes leaves and nodes.
 */
export const sha256Tree: TreeHash = {
  leaf(entryHash) {
    scratch[0] = 0;
    scratch.write(entryHash, 1, hashBytes, "hex");
    return hash(hashOf("sha256", leafBytes, "hex"));
  },
  node(left, right) {
    scratch[0] = 1;
    scratch.write(left, 1, hashBytes, "hex");
    scratch.write(right, 1 + hashBytes, hashBytes, "hex");
    return hash(hashOf("sha256", nodeBytes, "hex"));
  },
};
