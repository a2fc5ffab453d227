/**
 * Replaces `node:crypto` for the masks of files. Their keys decide nothing in a run, and some come from a batch that
 * outlives it, so they use none of the seed's numbers.
 */
import crypto from "node:crypto";

export const { createCipheriv, hash } = crypto;

export function randomFillSync(bytes: Buffer): Buffer {
  return bytes.fill(1);
}

export function randomBytes(length: number): Buffer {
  return randomFillSync(Buffer.alloc(length));
}
