/**
 * Makes stored data incompressible. dstack's ZFS compresses a file before the disk encrypts it, so a host could tell
 * from the number of written sectors whether a client's input matches a secret in the same file.
 *
 * A mask is the key stream of AES-128-CTR under a random key, which is stored beside the data. It hides nothing from
 * a reader of the file, and checksums cover the masked bytes. Large values have their own mask: storeFiles/valueMask.ts.
 */
import { createCipheriv, randomBytes } from "node:crypto";
import type { Entry } from "../consensus/state/entry.ts";
import { free, markFreeable } from "../consensus/state/freeable.ts";
import { masksVersion, versionKey } from "../stateMachine/clusterVersion.ts";
import { decodeOpenWrites, isSealed, readSealedValues } from "../store/writes.ts";
import { fillRandomly } from "./digest.ts";

export const maskKeyBytes = 16;
/** The cipher allocates its output. In pieces of this size, that stays in the processor's cache. */
const pieceBytes = 65_536;
/** Reused by every call: the cipher copies it. */
const counter = Buffer.alloc(16);

export function createMaskKey(): Buffer {
  return randomBytes(maskKeyBytes);
}

/**
 * Masks `bytes` in place, or unmasks them.
 *
 * @param nonce must differ for all data that share a key and a file
 */
export function applyMask(bytes: Uint8Array, key: Uint8Array, nonce = 0): void {
  counter.writeUIntBE(nonce, 0, 6);
  const cipher = createCipheriv("aes-128-ctr", key, counter);
  for (let offset = 0; offset < bytes.length; offset += pieceBytes) {
    const piece = cipher.update(bytes.subarray(offset, offset + pieceBytes));
    bytes.set(piece, offset);
    free(markFreeable(piece));
  }
}

/** Masks `block` in place under a new key. Its first `maskKeyBytes` bytes are overwritten with that key. */
export function maskBlock(block: Uint8Array): void {
  fillRandomly(block, maskKeyBytes);
  applyMask(block.subarray(maskKeyBytes), block.subarray(0, maskKeyBytes));
}

/** Like `maskBlock`, for data that has no room for the key and must not change. */
export function toMaskedBlock(data: Uint8Array): Buffer {
  const block = Buffer.concat([Buffer.alloc(maskKeyBytes), data]);
  maskBlock(block);
  return block;
}

/** Reverses `maskBlock` in place. @returns the bytes after the key */
export function unmaskBlock(block: Uint8Array): Uint8Array {
  const data = block.subarray(maskKeyBytes);
  if (data.length > 0) applyMask(data, block.subarray(0, maskKeyBytes));
  return data;
}

/**
 * Whether the entry raises the cluster version to one with masks. The log cannot wait until that entry is applied,
 * because a member that catches up writes the later entries first.
 */
export function beginsMasking({ body }: Entry): boolean {
  if (body.kind !== "command") return false;
  const position = (decodeOpenWrites(body.payload) ?? [])
    .filter(isSealed)
    .findIndex((put) => put.kind === "put" && put.space === "system" && put.key === versionKey);
  return position >= 0 && Number(readSealedValues(body.payload)[position]?.value) >= masksVersion;
}
