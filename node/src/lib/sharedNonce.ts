/** One quote can be fresh for many verifiers: its nonce is the hash of all of theirs. */
import { hash } from "node:crypto";

export const sharedNoncesMax = 256;

/** @param nonces lower-case hex @returns 32 bytes of hex */
export function combineNonces(nonces: readonly string[]): string {
  return hash("sha256", ["dstack-cluster/nonces/v1", ...nonces].join(","));
}
