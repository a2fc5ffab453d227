/**
 * Nonces that can be used once, within a limited time.
 *
 * Anybody can request a nonce, and issuing it stores nothing: it contains its time of issue and a MAC by this process.
 * Only used nonces are remembered, until they would have expired anyway. The time comes from the process's monotonic
 * clock, so a host that sets the system clock has no effect.
 */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";

export type Nonces = {
  /** 32 bytes, hex. */
  issue(): string;
  /** @returns whether the nonce was issued here, is recent, and was not used before */
  consume(nonce: string): boolean;
};

const saltBytes = 10;
const timeBytes = 6;
const macBytes = 16;

export function createNonces(lifetimeMs: number, nowMs = () => performance.now()): Nonces {
  const secret = randomBytes(32);
  /** The time at which each nonce was used, oldest first. */
  const used = new Map<string, number>();
  const computeMac = (payload: Buffer): Buffer =>
    createHmac("sha256", secret).update(payload).digest().subarray(0, macBytes);

  return {
    issue() {
      const payload = Buffer.concat([randomBytes(saltBytes), Buffer.alloc(timeBytes)]);
      payload.writeUIntBE(Math.floor(nowMs()), saltBytes, timeBytes);
      return Buffer.concat([payload, computeMac(payload)]).toString("hex");
    },
    consume(nonce) {
      if (!/^[0-9a-f]{64}$/.test(nonce) || used.has(nonce)) return false;
      const bytes = Buffer.from(nonce, "hex");
      const payload = bytes.subarray(0, saltBytes + timeBytes);
      if (!timingSafeEqual(bytes.subarray(payload.length), computeMac(payload))) return false;
      const issuedMs = payload.readUIntBE(saltBytes, timeBytes);
      if (nowMs() - issuedMs > lifetimeMs) return false;
      for (const [usedNonce, usedMs] of used) {
        if (nowMs() - usedMs <= lifetimeMs) break;
        used.delete(usedNonce);
      }
      used.set(nonce, nowMs());
      return true;
    },
  };
}
