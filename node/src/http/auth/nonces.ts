/**
 * Nonces that can be used once, within a limited time.
 *
 * Anybody gets one, and nothing is stored for it: it contains its own time and a MAC by this process. Only used ones
 * are remembered, until they would have expired anyway. The time is the process's own, so a host that sets the clock
 * changes nothing.
 */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";

export type Nonces = {
  /** 32 bytes, hex. */
  give(): string;
  /** @returns whether the nonce was given here, is recent, and was not used before */
  take(nonce: string): boolean;
};

const saltBytes = 10;
const timeBytes = 6;
const markBytes = 16;

export function createNonces(lifeMs: number, nowMs = () => performance.now()): Nonces {
  const secret = randomBytes(32);
  /** When each was used, the oldest first. */
  const taken = new Map<string, number>();
  const markOf = (payload: Buffer): Buffer =>
    createHmac("sha256", secret).update(payload).digest().subarray(0, markBytes);

  return {
    give() {
      const payload = Buffer.concat([randomBytes(saltBytes), Buffer.alloc(timeBytes)]);
      payload.writeUIntBE(Math.floor(nowMs()), saltBytes, timeBytes);
      return Buffer.concat([payload, markOf(payload)]).toString("hex");
    },
    take(nonce) {
      if (!/^[0-9a-f]{64}$/.test(nonce) || taken.has(nonce)) return false;
      const bytes = Buffer.from(nonce, "hex");
      const payload = bytes.subarray(0, saltBytes + timeBytes);
      if (!timingSafeEqual(bytes.subarray(payload.length), markOf(payload))) return false;
      const givenMs = payload.readUIntBE(saltBytes, timeBytes);
      if (nowMs() - givenMs > lifeMs) return false;
      for (const [old, atMs] of taken) {
        if (nowMs() - atMs <= lifeMs) break;
        taken.delete(old);
      }
      taken.set(nonce, nowMs());
      return true;
    },
  };
}
