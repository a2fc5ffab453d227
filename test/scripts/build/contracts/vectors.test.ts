import { secp256k1 } from "@noble/curves/secp256k1.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import {
  concatHex,
  encodeAbiParameters,
  type Hex,
  hashTypedData,
  keccak256,
  numberToHex,
  pad,
  parseAbiParameters,
  sha256 as sha256Hex,
  stringToHex,
  toHex,
} from "viem";
import { publicKeyToAddress } from "viem/utils";
import { expect, test } from "vitest";
import { buildKeyProof, signedTypes } from "./signing.ts";

// The contract's tests read this file. Its values are computed here with independent libraries.
const vectorsPath = "../../../../contracts/test/vectors.json";

test("the contract's test vectors equal the values that noble and viem compute", async () => {
  const vectors = {
    keyProof: keyProofVector(),
    digests: digestVectors(),
    beginnings: beginningVectors(),
    receipts: [1, 2, 3, 6, 7, 8, 13].map(receiptVector),
    states: [0, 1, 2, 5, 40].map(stateVector),
    millionKeys: millionKeysVector(),
  };
  await expect(`${JSON.stringify(vectors, null, 2)}\n`).toMatchFileSnapshot(vectorsPath);
});

function keyProofVector() {
  const [kmsKey, appKey, nodeKey] = ["kms", "app", "node"].map(deriveSecret) as [Key, Key, Key];
  const appId = keccak_256(utf8ToBytes("app id")).slice(0, 20);
  const instanceId = keccak_256(utf8ToBytes("instance id")).slice(0, 20);
  const nodePublicKey = secp256k1.getPublicKey(nodeKey, false);
  return {
    kmsRoot: publicKeyToAddress(toHex(secp256k1.getPublicKey(kmsKey, false))),
    appId: toHex(appId),
    instanceId: toHex(instanceId),
    caller: publicKeyToAddress(toHex(nodePublicKey)),
    ...buildKeyProof({ kmsKey, appKey, appId, instanceId, nodePublicKey }),
  };
}

type Key = Uint8Array;

function deriveSecret(name: string): Key {
  return keccak_256(utf8ToBytes(`test vector: ${name}`));
}

function digestVectors() {
  const chainId = 31_337;
  const verifyingContract = "0x5fbdb2315678afecb367f032d93f642f64180aa3";
  const domain = { name: "DstackMembershipNFT", version: "2", chainId, verifyingContract } as const;
  const signed = { domain, types: signedTypes } as const;
  const member = "0x00000000000000000000000000000000000000aa";
  const [mandate, deadline] = [7n, 1_800_000_000n];
  return {
    chainId,
    verifyingContract,
    noConfidence: hashTypedData({
      ...signed,
      primaryType: "NoConfidence",
      message: { mandate, leader: member, successor: 2, deadline },
    }),
    removal: hashTypedData({
      ...signed,
      primaryType: "Removal",
      message: { mandate, member, deadline },
    }),
    checkpoint: hashTypedData({
      ...signed,
      primaryType: "Checkpoint",
      message: {
        beginning: keccak256(toHex("beginning")),
        index: 4_000n,
        logRoot: keccak256(toHex("log root")),
        stateHash: keccak256(toHex("state hash")),
      },
    }),
  };
}

/** A genesis of three members, followed in mandate 2 by a cold start that does not name the second. */
function beginningVectors() {
  const bootKeys = ["one", "two", "three"].map(deriveSecret);
  const coldKeys = [deriveSecret("four"), new Uint8Array(32), deriveSecret("six")];
  const genesis = beginning(new Uint8Array(32), 1, bootKeys);
  return {
    bootKeys: bootKeys.map((key) => toHex(key)),
    genesis: toHex(genesis),
    coldKeys: coldKeys.map((key) => toHex(key)),
    coldStart: toHex(beginning(genesis, 2, coldKeys)),
  };
}

function beginning(
  previous: Uint8Array,
  mandate: number,
  bootKeys: readonly Uint8Array[],
): Uint8Array {
  return sha256(
    concatBytes(previous, hexToBytes(toHex(mandate, { size: 8 }).slice(2)), ...bootKeys),
  );
}

/** A log with this many entries, its RFC 9162 tree head, and an inclusion proof for every entry. */
function receiptVector(size: number) {
  const entries = Array.from({ length: size }, (_, i) => utf8ToBytes(`entry ${i + 1}`));
  const prevHashes: Uint8Array[] = [new Uint8Array(32)];
  for (const [i, entry] of entries.entries()) {
    prevHashes.push(sha256(concatBytes(prevHashes[i] as Uint8Array, entry)));
  }
  const leaves = prevHashes.slice(1);
  return {
    root: toHex(treeHead(leaves)),
    entries: entries.map((entry) => toHex(entry)),
    prevHashes: prevHashes.slice(0, size).map((hash) => toHex(hash)),
    // Joined, because all nodes of a proof have the same length.
    paths: leaves.map((_, i) => toHex(concatBytes(...inclusionPath(i, leaves)))),
  };
}

/** RFC 9162, section 2.1.1, implemented recursively as in the text. */
function treeHead(leaves: readonly Uint8Array[]): Uint8Array {
  if (leaves.length === 1) return sha256(concatBytes(hexToBytes("00"), leaves[0] as Uint8Array));
  const half = largestPowerOfTwoBelow(leaves.length);
  return sha256(
    concatBytes(hexToBytes("01"), treeHead(leaves.slice(0, half)), treeHead(leaves.slice(half))),
  );
}

/** RFC 9162, section 2.1.3.1. */
function inclusionPath(index: number, leaves: readonly Uint8Array[]): Uint8Array[] {
  if (leaves.length === 1) return [];
  const half = largestPowerOfTwoBelow(leaves.length);
  const [left, right] = [leaves.slice(0, half), leaves.slice(half)];
  return index < half
    ? [...inclusionPath(index, left), treeHead(right)]
    : [...inclusionPath(index - half, right), treeHead(left)];
}

function largestPowerOfTwoBelow(count: number): number {
  return 2 ** Math.ceil(Math.log2(count) - 1);
}

const [revision, compacted] = [77, 12];
const zero = pad("0x", { size: 32 });
const valueParameters = parseAbiParameters([
  "bytes key, Held held, StatePath path",
  "struct Held { uint48 createRevision; uint48 modRevision; uint48 version; uint64 lease; bytes16 salt; bytes value; }",
  "struct StatePath { uint48 revision; uint48 compacted; bytes32[] siblings; }",
]);
const absenceParameters = parseAbiParameters([
  "bytes key, StateLeaf neighbour, StatePath path",
  "struct StateLeaf { bytes32 keyHash; bytes32 recordHash; }",
  "struct StatePath { uint48 revision; uint48 compacted; bytes32[] siblings; }",
]);

type StateLeaf = { readonly keyHash: Hex; readonly recordHash: Hex };

/** A state with this many keys: the content of each, and ten keys that hold nothing. */
function stateVector(size: number) {
  const keys = Array.from({ length: size }, (_, i) => keyVector(i));
  const leaves = keys.map(({ leaf }) => leaf);
  const none = Array.from({ length: 10 }, (_, i) => stringToHex(`none ${i}`));
  return {
    hash: computeStateHash(trieRoot(leaves, 0)),
    present: keys.map(({ key, held, leaf }) => {
      const path = { revision, compacted, siblings: triePath(leaf.keyHash, leaves).siblings };
      return encodeAbiParameters(valueParameters, [key, held, path]);
    }),
    absent: none.map((key) => {
      const { siblings, end } = triePath(hashKey(key), leaves);
      const neighbour = end ?? { keyHash: zero, recordHash: zero };
      const path = { revision, compacted, siblings };
      return encodeAbiParameters(absenceParameters, [key, neighbour, path]);
    }),
  };
}

/** With a million keys, most paths have 21 hashes. */
function millionKeysVector() {
  const { key, held, leaf } = keyVector(7);
  const siblings = Array.from({ length: 21 }, (_, i) => sha256Hex(stringToHex(`sibling ${i}`)));
  const root = siblings.reduce((node, sibling, i) => {
    const isRight = bitAt(leaf.keyHash, siblings.length - 1 - i) === 1;
    return isRight ? sha256Concat("0x01", sibling, node) : sha256Concat("0x01", node, sibling);
  }, leafHash(leaf));
  const path = { revision, compacted, siblings };
  return {
    hash: computeStateHash(root),
    present: encodeAbiParameters(valueParameters, [key, held, path]),
  };
}

function keyVector(i: number) {
  const key = stringToHex(`key ${i}`);
  const held = {
    createRevision: i + 1,
    modRevision: i + 20,
    version: i + 2,
    lease: i % 2 === 0 ? 0n : BigInt(i),
    salt: sha256Hex(key).slice(0, 34) as Hex,
    value: i % 3 === 0 ? ("0x" as Hex) : stringToHex(`value ${i}`),
  };
  const recordHash = sha256Concat(
    "0x03",
    ...[held.createRevision, held.modRevision, held.version].map((each) => toSizedHex(each, 6)),
    toSizedHex(held.lease, 8),
    sha256Concat(held.salt, held.value),
  );
  return { key, held, leaf: { keyHash: hashKey(key), recordHash } };
}

const toSizedHex = (value: number | bigint, size: number): Hex => numberToHex(value, { size });
const sha256Concat = (...parts: readonly Hex[]): Hex => sha256Hex(concatHex(parts));
const hashKey = (key: Hex): Hex => sha256Concat("0x04", key);
const leafHash = ({ keyHash, recordHash }: StateLeaf): Hex =>
  sha256Concat("0x00", keyHash, recordHash);
const computeStateHash = (root: Hex): Hex =>
  sha256Concat("0x02", toSizedHex(revision, 6), toSizedHex(compacted, 6), root);
const bitAt = (hash: Hex, depth: number): number =>
  Number((BigInt(hash) >> BigInt(255 - depth)) & 1n);
const below = (leaves: readonly StateLeaf[], depth: number, side: number) =>
  leaves.filter(({ keyHash }) => bitAt(keyHash, depth) === side);

/** A trie in which a subtree with only one leaf is replaced by this leaf. */
function trieRoot(leaves: readonly StateLeaf[], depth: number): Hex {
  const [first, second] = leaves;
  if (first === undefined) return zero;
  if (second === undefined) return leafHash(first);
  const [left, right] = [below(leaves, depth, 0), below(leaves, depth, 1)];
  return sha256Concat("0x01", trieRoot(left, depth + 1), trieRoot(right, depth + 1));
}

/** The sibling hashes, from the leaf up. */
function triePath(keyHash: Hex, all: readonly StateLeaf[]) {
  const siblings: Hex[] = [];
  let leaves = all;
  for (let depth = 0; leaves.length > 1; depth += 1) {
    const side = bitAt(keyHash, depth);
    siblings.unshift(trieRoot(below(leaves, depth, 1 - side), depth + 1));
    leaves = below(leaves, depth, side);
  }
  return { siblings, end: leaves[0] ?? null };
}
