/**
 * The common parts of all EIP-712 statements to the membership contract: its domain, the form of a signature, and how
 * several signatures are combined.
 *
 * Nothing here or in votes.ts and checkpointTypedData.ts needs Node.js, so web pages and scripts can use these files
 * directly.
 */
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex, concatBytes, hexToBytes, utf8ToBytes } from "@noble/hashes/utils.js";
import { type MemberId, memberId } from "../../consensus/state/ids.ts";
import type { Wallet } from "../../runtime/attestation.ts";

/** The contract for which a signature is valid. It is invalid anywhere else. */
export type MembershipContract = {
  readonly chainId: number;
  /** Address, 0x-hex. */
  readonly contract: string;
  /** The contract's `VERSION`. A signature for a contract of one version is invalid for any other version. */
  readonly contractVersion: number;
};

/** @see EIP-712, "Definition of domainSeparator" */
export function createDomain({ chainId, contract, contractVersion }: MembershipContract) {
  return {
    name: "DstackMembershipNFT",
    version: String(contractVersion),
    chainId,
    verifyingContract: contract as `0x${string}`,
  } as const;
}

/** 65 bytes as 0x-hex: s low, v 27 or 28. */
export function signHash(wallet: Wallet, hash: Uint8Array): string {
  const signature = wallet.sign(hash);
  const [v = 0] = signature.subarray(64);
  return `0x${bytesToHex(signature.subarray(0, 64))}${(v + 27).toString(16)}`;
}

/**
 * Accepts the same signatures as the contract: 65 bytes, low s, v 27 or 28. Never throws.
 *
 * @returns the wallet that signed `hash`; null when the text is not a signature
 */
export function recoverSigner(hash: Uint8Array, text: string): MemberId | null {
  if (!/^0x[0-9a-f]{128}1[bc]$/i.test(text)) return null;
  const bytes = hexToBytes(text.slice(2));
  try {
    const signature = secp256k1.Signature.fromBytes(bytes.subarray(0, 64));
    if (signature.hasHighS()) return null;
    const publicKey = signature.addRecoveryBit((bytes[64] ?? 0) - 27).recoverPublicKey(hash);
    const digest = keccak_256(publicKey.toBytes(false).subarray(1));
    return memberId(`0x${bytesToHex(digest.subarray(12))}`);
  } catch {
    return null; // r or s out of range, or no point has that r
  }
}

/**
 * Returns the wallet that signed a human-readable message.
 *
 * @see EIP-191, version 0x45
 */
export function recoverTextSigner(text: string, signature: string): MemberId | null {
  return recoverSigner(hashText(text), signature);
}

/** Signs a text in the form that `recoverTextSigner` reads. */
export function signText(wallet: Wallet, text: string): string {
  return signHash(wallet, hashText(text));
}

function hashText(text: string): Uint8Array {
  const bytes = utf8ToBytes(text);
  const prefix = utf8ToBytes(`\x19Ethereum Signed Message:\n${bytes.length}`);
  return keccak_256(concatBytes(prefix, bytes));
}

/** The signers' slots as a bitmap, and their signatures in slot order, as the contract expects them. */
export function packSignatures(
  signatures: readonly { readonly slot: number; readonly signature: string }[],
): { readonly signerBitmap: bigint; readonly blob: `0x${string}` } {
  const ordered = [...new Map(signatures.map((entry) => [entry.slot, entry])).values()].sort(
    (a, b) => a.slot - b.slot,
  );
  return {
    signerBitmap: ordered.reduce((bitmap, { slot }) => bitmap | (1n << BigInt(slot)), 0n),
    blob: `0x${ordered.map(({ signature }) => signature.slice(2)).join("")}`,
  };
}
