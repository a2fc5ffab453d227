/**
 * Reads the signatures of people's wallets, in every form that wallets, hardware wallets and libraries write. It needs
 * no Node.js. Members' own signatures have one form only (chain/signed/signatures.ts).
 *
 * @see EIP-2 (low s), EIP-155 (v with a chain's id), EIP-2098 (64 bytes), EIP-1271 (wallets that are contracts)
 */
import * as AbiFunction from "ox/AbiFunction";
import * as Hex from "ox/Hex";
import * as Secp256k1 from "ox/Secp256k1";
import * as Signature from "ox/Signature";
import { installWebAssemblyEngine } from "./webAssemblyEngine.ts";

/** The shape of a signature by a key: r, s, and v unless it is part of s. */
export const keySignatureShape = /^(?:0x)?([0-9a-fA-F]{64})([0-9a-fA-F]{64})([0-9a-fA-F]{0,16})$/;

const order = Secp256k1.noble.Point.Fn.ORDER;
const topBit = 1n << 255n;

/** @returns the one form that contracts accept: 65 bytes, low s, v 27 or 28; null if it is not a signature by a key */
export function normalizeSignature(text: string): Hex.Hex | null {
  const [, rHex, sHex, v] = keySignatureShape.exec(text) ?? [];
  if (v === undefined) return null;
  const [r, encodedS] = [BigInt(`0x${rHex}`), BigInt(`0x${sHex}`)];
  const s = v === "" ? encodedS % topBit : encodedS;
  const yParity = v === "" ? Number(encodedS / topBit) : readParity(BigInt(`0x${v}`));
  if (yParity === null || [r, s].some((part) => part === 0n || part >= order)) return null;
  const isLow = s <= order / 2n;
  return Signature.toHex({
    r: Hex.fromNumber(r, { size: 32 }),
    s: Hex.fromNumber(isLow ? s : order - s, { size: 32 }),
    yParity: isLow ? yParity : 1 - yParity,
  });
}

function readParity(v: bigint): number | null {
  if (v <= 1n) return Number(v);
  return v === 27n || v === 28n || v >= 35n ? Number((v + 1n) % 2n) : null;
}

/** @returns the address whose key signed the hash, in lower case; null if the text is not a signature */
export function recoverHashSigner(hash: Hex.Hex, text: string): string | null {
  const normalized = normalizeSignature(text);
  if (normalized === null) return null;
  void installWebAssemblyEngine();
  try {
    const signature = Signature.fromHex(normalized);
    return Secp256k1.recoverAddress({ payload: hash, signature }).toLowerCase();
  } catch {
    return null; // no point has that r
  }
}

type SignedHash = {
  readonly address: string;
  readonly hash: Hex.Hex;
  readonly signature: string;
};

/**
 * Runs `eth_call` at the newest block.
 * @returns the result; null if the contract reverts
 */
export type CallContract = (to: string, data: Hex.Hex) => Promise<string | null>;

const isValidSignature = AbiFunction.from(
  "function isValidSignature(bytes32 hash, bytes signature) view returns (bytes4)",
);
/** The whole result is compared, because a contract that returns its input begins with the same four bytes. */
const validSignatureResult = Hex.padRight(AbiFunction.getSelector(isValidSignature), 32);
/** Enough for a multisig of a hundred owners. */
const contractSignatureBytesMax = 8_192;

/**
 * Asks the wallet at that address, such as a multisig, whether it signed. Rejects with whatever `call` throws.
 *
 * @returns the signature's bytes, unchanged, since a contract gives them a meaning of its own; null if it did not sign
 */
export async function verifyContractSignature(
  signed: SignedHash,
  call: CallContract,
): Promise<Hex.Hex | null> {
  const { address, hash, signature } = signed;
  const [, digits] = /^(?:0x)?([0-9a-f]*)$/.exec(signature.toLowerCase()) ?? [];
  if (signature === "" || digits === undefined) return null;
  if (digits.length % 2 === 1 || digits.length > 2 * contractSignatureBytesMax) return null;
  const bytes = `0x${digits}` as const;
  const result = await call(address, AbiFunction.encodeData(isValidSignature, [hash, bytes]));
  return result === validSignatureResult ? bytes : null;
}
