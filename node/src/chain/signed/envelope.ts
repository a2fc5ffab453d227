/** One EIP-1559 transaction: its fees and its signature. */
import { hexToBytes } from "@noble/hashes/utils.js";
import * as Signature from "ox/Signature";
import * as TxEnvelope from "ox/TxEnvelopeEip1559";
import type { Wallet } from "../../runtime/attestation.ts";

/** In wei per gas. */
export type Fees = { readonly maxFeePerGas: bigint; readonly maxPriorityFeePerGas: bigint };

export type Unsigned = {
  readonly chainId: number;
  /** null creates a contract. */
  readonly to: `0x${string}` | null;
  readonly data: `0x${string}`;
  /** In wei. */
  readonly value?: bigint;
  readonly gas: bigint;
  readonly nonce: number;
  readonly fees: Fees;
};

export function signTransaction(
  wallet: Wallet,
  { fees, nonce, ...rest }: Unsigned,
): { readonly raw: `0x${string}`; readonly hash: `0x${string}` } {
  const envelope = TxEnvelope.from({ ...rest, ...fees, nonce: BigInt(nonce) });
  const signature = wallet.sign(hexToBytes(TxEnvelope.getSignPayload(envelope).slice(2)));
  const signed = TxEnvelope.from(envelope, { signature: Signature.fromBytes(signature) });
  return { raw: TxEnvelope.serialize(signed), hash: TxEnvelope.hash(signed) };
}

/** A wallet's signatures are deterministic (RFC 6979), so it signs its own transaction to the same bytes again. */
export function isSignedBy(wallet: Wallet, raw: string): boolean {
  const envelope = TxEnvelope.deserialize(raw as TxEnvelope.Serialized);
  const signature = wallet.sign(hexToBytes(TxEnvelope.getSignPayload(envelope).slice(2)));
  return envelope.r === Signature.fromBytes(signature).r;
}
