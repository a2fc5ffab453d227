/** Keys that an app requests by path, and the chain of two signatures that links each key to the KMS root. */
import { ed25519 } from "@noble/curves/ed25519.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import { deriveSecret } from "./kdf.ts";
import type { AppKeys } from "./kms.ts";
import { compressedPublicKey, signRecoverable } from "./secp256k1.ts";

export type KeyAlgorithm = "secp256k1" | "ed25519";
export type DerivedKey = {
  readonly secret: Uint8Array;
  /** 33 bytes compressed for secp256k1, 32 bytes for ed25519. */
  readonly publicKey: Uint8Array;
};

/**
 * Derives the key at `path`. Paths are not normalised, so two spellings give two keys. The algorithm is not an input of
 * the derivation, so both algorithms get the same 32-byte secret for a path.
 */
export function deriveKey(keys: AppKeys, path: string, algorithm: KeyAlgorithm): DerivedKey {
  const secret = deriveSecret(keys.appKey, utf8ToBytes(path));
  const publicKey =
    algorithm === "ed25519" ? ed25519.getPublicKey(secret) : compressedPublicKey(secret);
  return { secret, publicKey };
}

/**
 * Returns the app key's signature over the purpose and the public key, followed by the root key's signature over the
 * app key.
 */
export function signatureChain(
  keys: AppKeys,
  purpose: string,
  publicKey: Uint8Array,
): readonly [Uint8Array, Uint8Array] {
  const statement = utf8ToBytes(`${purpose}:${bytesToHex(publicKey)}`);
  return [signRecoverable(statement, keys.appKey), keys.kmsSignature];
}
