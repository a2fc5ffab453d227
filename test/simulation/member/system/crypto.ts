/** Replaces `node:crypto` for the journal, so that the seed decides its random bytes too. */
import { createCipheriv, createHash, createHmac, hash, timingSafeEqual } from "node:crypto";
import { random } from "./scheduler.ts";

export { createCipheriv, createHash, createHmac, hash, timingSafeEqual };

export function randomFillSync(bytes: Buffer): Buffer {
  for (let at = 0; at < bytes.length; at += 1) bytes[at] = random().integer(0, 255);
  return bytes;
}

/** The length of a mask's key. Its value decides nothing in a run, so it uses up none of the seed's numbers. */
const maskKeyBytes = 16;

export function randomBytes(length: number): Buffer {
  if (length === maskKeyBytes) return Buffer.alloc(length, 1);
  return randomFillSync(Buffer.alloc(length));
}
