/**
 * The node's wallet: a secp256k1 key that dstack derives for this app and this instance.
 *
 * Safety assumes: the key leaves this process only for the encrypted disk (savedKeys.ts), and dstack gives it only to this app.
 */
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex, concatBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { type MemberId, memberId } from "../../consensus/state/ids.ts";
import type { Wallet } from "../../runtime/attestation.ts";

// The default window of 8 bits saves 0.2 ms for each signature, but its table costs 50 ms more at each start.
secp256k1.Point.BASE.precompute(6);

/** A recovery takes milliseconds, and members' key proofs share signatures, which are checked again and again. */
const recoveredKeys = new Map<string, Uint8Array>();
const recoveredKeysMax = 256;

/** @param privateKey 32 bytes; stored only in the returned closure */
export function createWallet(privateKey: Uint8Array): Wallet {
  return {
    address: publicKeyToAddress(secp256k1.getPublicKey(privateKey, false)),
    sign(hash) {
      const signed = secp256k1.sign(hash, privateKey, { prehash: false, format: "recovered" });
      // The library puts the recovery byte first, and Ethereum last.
      return concatBytes(signed.subarray(1), signed.subarray(0, 1));
    },
  };
}

/**
 * The public key that signed, 65 bytes uncompressed; null when `signature` is not valid.
 *
 * @param signature r ‖ s ‖ v, 65 bytes, v 0 or 1
 */
export function recoverPublicKey(hash: Uint8Array, signature: Uint8Array): Uint8Array | null {
  const recovery = signature[64];
  if (signature.length !== 65 || (recovery !== 0 && recovery !== 1)) return null;
  const input = bytesToHex(concatBytes(signature, hash));
  try {
    const key =
      recoveredKeys.get(input) ??
      secp256k1.Signature.fromBytes(signature.subarray(0, 64))
        .addRecoveryBit(recovery)
        .recoverPublicKey(hash)
        .toBytes(false);
    if (recoveredKeys.size >= recoveredKeysMax) recoveredKeys.clear();
    recoveredKeys.set(input, key);
    return key.slice();
  } catch {
    return null; // r or s out of range, or no point has that r
  }
}

/** @param publicKey 65 bytes, uncompressed */
export function publicKeyToAddress(publicKey: Uint8Array): MemberId {
  return memberId(`0x${bytesToHex(keccak_256(publicKey.subarray(1)).subarray(12))}`);
}

/** @param publicKey 65 bytes, uncompressed */
export function compressPublicKey(publicKey: Uint8Array): Uint8Array {
  return secp256k1.Point.fromBytes(publicKey).toBytes(true);
}

/** The hash that a wallet signs for a text or bytes shown to people: EIP-191, version 0x45. */
export function personalHash(message: Uint8Array): Uint8Array {
  const prefix = `\u0019Ethereum Signed Message:\n${message.length}`;
  return keccak_256(concatBytes(utf8ToBytes(prefix), message));
}
