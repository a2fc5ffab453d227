import type { TreeHash } from "../../node/src/consensus/checkpoints/merkle.ts";
import { type Digest, type Hash, hash, noHash } from "../../node/src/consensus/state/ids.ts";
import type { Sha256 } from "../../node/src/store/stateTree.ts";

const padding = "0".repeat(48);
const shortPadding = "0".repeat(16);
/** All texts of four hex digits. Creating them each time took a seventh of the simulation's time. */
const fourDigits = Array.from({ length: 0x10000 }, (_, value) =>
  value.toString(16).padStart(4, "0"),
);

/**
 * A chain hash of 64 bits that replaces SHA-256, for speed: two streams of FNV-1a with a final mix (MurmurHash3's).
 * Nobody forges hashes here, and accidental collisions are very unlikely.
 */
export const fastDigest: Digest = (previous, bytes) =>
  hash(hashToDigits(previous, bytes) + padding);

/** The same for the store, with 32 characters. */
export const fastBytes: Sha256 = (bytes) => hashToDigits(noHash, bytes) + shortPadding;

function hashToDigits(previous: Hash, bytes: Uint8Array): string {
  let a = 0x811c9dc5;
  let b = 0x01000193;
  for (let at = 0; at < 16; at += 1) {
    const code = previous.charCodeAt(at);
    a = Math.imul(a ^ code, 0x01000193);
    b = Math.imul(b ^ code, 0x5bd1e995);
  }
  for (let at = 0; at < bytes.length; at += 1) {
    const byte = bytes[at] as number;
    a = Math.imul(a ^ byte, 0x01000193);
    b = Math.imul(b ^ byte, 0x5bd1e995);
  }
  return finalizeHash(a, b);
}

/** The same for the Merkle tree over the log. */
export const fastTree: TreeHash = {
  leaf: (entryHash) => combineHashes(0, entryHash, entryHash),
  node: (left, right) => combineHashes(1, left, right),
};

function combineHashes(kind: number, left: Hash, right: Hash): Hash {
  let a = 0x9dc5811c ^ kind;
  let b = 0x01930100;
  for (let at = 0; at < 16; at += 1) {
    const codes = left.charCodeAt(at) ^ (right.charCodeAt(at) << 8);
    a = Math.imul(a ^ codes, 0x01000193);
    b = Math.imul(b ^ codes, 0x5bd1e995);
  }
  return hash(finalizeHash(a, b) + padding);
}

function finalizeHash(a: number, b: number): string {
  return hex(mix(a ^ (b >>> 15))) + hex(mix(b + a));
}

function mix(value: number): number {
  let mixed = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

function hex(word: number): string {
  return (fourDigits[word >>> 16] as string) + (fourDigits[word & 0xffff] as string);
}
