/** Replaces `node:crypto` for the masks of files. Their keys decide nothing in a run, so they use none of the seed's numbers. */
import crypto from "node:crypto";

export const { createCipheriv } = crypto;

export function randomBytes(length: number): Buffer {
  return Buffer.alloc(length, 1);
}
