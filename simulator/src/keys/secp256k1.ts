/**
 * The signatures of dstack's signature chain. They are recoverable, and are made over raw keccak256 digests without
 * Ethereum's message prefix.
 */
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex, concatBytes } from "@noble/hashes/utils.js";
import * as Address from "ox/Address";

// Use a small precomputation table, for the same reason as in `p256.ts`.
secp256k1.Point.BASE.precompute(4);

/** The 33-byte compressed SEC1 public key. */
export function compressedPublicKey(secret: Uint8Array): Uint8Array {
  return secp256k1.getPublicKey(secret, true);
}

/**
 * Signs keccak256 of `message`: 65 bytes r, s, v with low s, v 0 or 1 (an EVM adds 27), and the
 * RFC 6979 nonce with SHA-256, so that equal messages give equal signatures.
 */
export function signRecoverable(message: Uint8Array, secret: Uint8Array): Uint8Array {
  const signed = secp256k1.sign(keccak_256(message), secret, {
    prehash: false,
    format: "recovered",
  });
  return concatBytes(signed.subarray(1), signed.subarray(0, 1));
}

/** The EIP-55 checksummed address of the account that `secret` controls. */
export function accountAddress(secret: Uint8Array): string {
  const uncompressed = secp256k1.getPublicKey(secret, false);
  return Address.checksum(`0x${bytesToHex(keccak_256(uncompressed.subarray(1)).subarray(12))}`);
}
