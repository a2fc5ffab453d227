/**
 * Nonces that can be used once, within a limited time.
 *
 * Anybody can request a nonce, and issuing it stores nothing: it contains its time of issue and a MAC by this process.
 * Only used nonces are remembered, until they would have expired anyway. The time comes from the process's monotonic
 * clock, so a host that sets the system clock has no effect. If too many are used, the oldest expire early.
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
/** Each takes about 120 bytes. */
const usedNoncesMax = 50_000;

export function createNonces(
  lifetimeMs: number,
  nowMs = () => performance.now(),
  usedMax = usedNoncesMax,
): Nonces {
  const secret = randomBytes(32);
  /** The time at which each used nonce was issued, in the order of use. */
  const used = new Map<string, number>();
  /** Nonces that were issued up to this time are refused, because they may have been used and forgotten. */
  let forgottenMs = -1;
  const computeMac = (payload: Buffer): Buffer =>
    createHmac("sha256", secret).update(payload).digest().subarray(0, macBytes);

  return {
    issue() {
      const payload = Buffer.concat([randomBytes(saltBytes), Buffer.alloc(timeBytes)]);
      payload.writeUIntBE(Math.floor(nowMs()), saltBytes, timeBytes);
      return Buffer.concat([payload, computeMac(payload)]).toString("hex");
    },
    consume(nonce) {
      if (!/^[0-9a-f]{64}$/.test(nonce)) return false;
      const bytes = Buffer.from(nonce, "hex");
      const payload = bytes.subarray(0, saltBytes + timeBytes);
      if (!timingSafeEqual(bytes.subarray(payload.length), computeMac(payload))) return false;
      const issuedMs = payload.readUIntBE(saltBytes, timeBytes);
      // The nonce itself may be a slice of a request, and would keep all of it in memory.
      const id = payload.toString("latin1");
      if (nowMs() - issuedMs > lifetimeMs || issuedMs <= forgottenMs || used.has(id)) return false;
      for (const [oldId, oldMs] of used) {
        if (nowMs() - oldMs <= lifetimeMs && used.size < usedMax) break;
        used.delete(oldId);
        forgottenMs = Math.max(forgottenMs, oldMs);
      }
      used.set(id, issuedMs);
      return true;
    },
  };
}
