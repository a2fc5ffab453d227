/** Replaces `node:crypto` for the journal, so that the seed decides its random bytes too. */
import { createCipheriv, createHash, createHmac, hash, timingSafeEqual } from "node:crypto";
import { random } from "./scheduler.ts";

export { createCipheriv, createHash, createHmac, hash, timingSafeEqual };

export function randomFillSync(bytes: Buffer): Buffer {
  for (let at = 0; at < bytes.length; at += 1) bytes[at] = random().integer(0, 255);
  return bytes;
}

export function randomBytes(length: number): Buffer {
  return randomFillSync(Buffer.alloc(length));
}
