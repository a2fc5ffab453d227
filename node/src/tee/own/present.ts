/** A node's attestation for clients, so that anyone can verify it as the members do. */

import { bytesToHex, hexToBytes } from "@noble/hashes/utils";
import type { SignedCheckpoint } from "../../consensus/checkpoints/checkpoint.ts";
import type { BootProof, ProveBoot } from "../../runtime/attestation.ts";

import type { Attestation } from "../../runtime/nodeApi.ts";
import type { Collateral } from "../collateral/collateral.ts";
import { type Model, readPck } from "../quote/pck.ts";
import { parseQuote, QuoteError } from "../quote/quote.ts";
import { bootDomain, bootReportData } from "../reportData.ts";
import type { Enclave } from "./enclave.ts";

export type PresenterOptions = {
  readonly cluster: { readonly chainId: number; readonly contract: string };
  readonly enclave: Pick<Enclave, "quote">;
  readonly prove: ProveBoot;
  /** @throws QuoteError */
  readonly collateralFor: (model: Model) => Promise<Collateral>;
  readonly ownCheckpoints: () => readonly SignedCheckpoint[];
};

/**
 * Returns a function that takes at most 32 bytes of hex as a nonce, or null. With a nonce it makes
 * a fresh quote. The nonce fills the half of the report data that the boot statement leaves empty.
 *
 * The returned function throws EnclaveError, ChainError.
 */
export function createPresenter(
  options: PresenterOptions,
): (nonce: string | null) => Promise<Attestation> {
  const { cluster, enclave, prove, ownCheckpoints } = options;
  return async (nonce) => {
    const proof = await prove();
    const { wallet, bootKey, tlsKey, blockNumber, blockHash } = proof;
    const keys = { wallet, bootKey, tlsKey };
    const preimage = { domain: bootDomain, ...cluster, ...keys, blockNumber, blockHash };
    const reportData = bootReportData({ ...preimage, blockNumber: BigInt(blockNumber) });
    if (nonce !== null) reportData.set(hexToBytes(nonce), 32);
    const freshQuote = nonce === null ? {} : await enclave.quote(reportData);
    const presented: BootProof = { ...proof, ...freshQuote };
    return {
      ...presented,
      reportData: bytesToHex(reportData),
      preimage,
      collateral: await findCollateral(presented, options),
      checkpoints: ownCheckpoints(),
    };
  };
}

/** Returns null if this node has no collateral for the quote. The verifier must then fetch the collateral itself. */
async function findCollateral(
  { quote }: BootProof,
  { collateralFor }: PresenterOptions,
): Promise<Collateral | null> {
  try {
    return await collateralFor(readPck(parseQuote(hexToBytes(quote))));
  } catch (error) {
    if (error instanceof QuoteError) return null;
    throw error;
  }
}
