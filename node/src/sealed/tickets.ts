/**
 * Keeps the gateway from delivering a command late. It could hold one attempt back while the page's retry succeeds, and
 * deliver that attempt once the idempotency key has been evicted. So such a request carries a ticket from `GET /sealed`,
 * which expires while the key is still protected.
 */
import { createHmac, randomBytes } from "node:crypto";
import { equalBytes } from "@noble/curves/utils.js";

/** A page retries for 20 s, a member works on a call for 5 s, and a key is protected for 35 s. */
const validMs = 8_000;

/** @param nowMs a clock that no host can set */
export function createTickets(nowMs: () => number) {
  const key = randomBytes(32);
  const sign = (ms: number) => `${ms}.${createHmac("sha256", key).update(`${ms}`).digest("hex")}`;
  return {
    issue: () => sign(Math.floor(nowMs())),
    isFresh(ticket: string): boolean {
      const issuedMs = Number.parseInt(ticket, 10);
      return (
        nowMs() - issuedMs < validMs && equalBytes(Buffer.from(ticket), Buffer.from(sign(issuedMs)))
      );
    },
  };
}
