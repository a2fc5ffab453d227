/**
 * The mask of a value in a value file (see ../mask.ts). The file has salt ‖ value, and the salt is the mask's key. The
 * salt is random, belongs to one value, and is shown only to those who may read that value. So a masked value takes no
 * more space, and has the same bytes in every place and at every member.
 *
 * A file may hold masked and unmasked values, because a repair or a transfer adds to old files. A value's hash covers
 * the unmasked bytes, and so tells which of the two a reader has found.
 */
import { createCipheriv } from "node:crypto";
import { free, markFreeable } from "../../consensus/state/freeable.ts";
import { saltBytes } from "../../store/writes.ts";

/** Masks are written once this member knows that the cluster has reached `secrecyVersion`. 0.7.0 cannot read them. */
export type ValueMasking = { isOn: boolean };

const firstCounter = Buffer.alloc(16);

/**
 * Masks salt ‖ value, or unmasks it. The salt stays as it is.
 * @returns a new buffer, which the caller may `free`
 */
export function toggleValueMask(bytes: Uint8Array): Buffer {
  const salt = bytes.subarray(0, saltBytes);
  const toggled = createCipheriv("aes-128-ctr", salt, firstCounter).update(bytes);
  toggled.set(salt);
  return markFreeable(toggled);
}

/** Copies salt ‖ value to the start of `target`, with a mask if `isMasked`. */
export function encodeValue(bytes: Uint8Array, target: Uint8Array, isMasked: boolean): void {
  const stored = isMasked ? toggleValueMask(bytes) : bytes;
  target.set(stored);
  if (isMasked) free(stored);
}
