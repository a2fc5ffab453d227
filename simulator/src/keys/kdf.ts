/**
 * dstack's only key derivation function: HKDF-SHA256 with the salt "RATLS". The contexts are concatenated without
 * separators or lengths, as in the key management service and the guest agent.
 */
import { hkdf } from "@noble/hashes/hkdf.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";

const salt = utf8ToBytes("RATLS");
const secretBytes = 32;

/** Derives 32 bytes from `key`. Equal arguments give equal secrets, on every machine. */
export function deriveSecret(key: Uint8Array, ...contexts: readonly Uint8Array[]): Uint8Array {
  return hkdf(sha256, key, salt, concatBytes(...contexts), secretBytes);
}
