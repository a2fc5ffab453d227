/** A node's attestation for clients, so that anyone can verify it as the members do. */

import { setTimeout as pause } from "node:timers/promises";
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";
import type { SignedCheckpoint } from "../../consensus/checkpoints/checkpoint.ts";
import type { Attestation } from "../../runtime/api/evidence.ts";
import type { BootProof, GracePeriods, ProveBoot } from "../../runtime/attestation.ts";
import type { Collateral } from "../collateral/collateral.ts";
import { type Model, readPck } from "../quote/pck.ts";
import { parseQuote, QuoteError } from "../quote/quote.ts";
import { bootDomain, bootReportData } from "../reportData.ts";
import type { Enclave } from "./enclave.ts";

export type PresenterOptions = {
  readonly cluster: { readonly chainId: number; readonly contract: string };
  readonly enclave: Pick<Enclave, "quote" | "vmConfig">;
  readonly prove: ProveBoot;
  /** @throws QuoteError */
  readonly collateralFor: (model: Model) => Promise<Collateral>;
  readonly ownCheckpoints: () => readonly SignedCheckpoint[];
  readonly grace: GracePeriods;
};

/** A verifier must get its quote in time, even while the RPC endpoints or the PCCS hang. */
const refreshWaitMs = 1_500;

/**
 * Returns a function that takes at most 32 bytes of hex as a nonce, or null. With a nonce it makes
 * a fresh quote. The nonce fills the half of the report data that the boot statement leaves empty.
 *
 * The returned function throws EnclaveError, ChainError.
 */
export function createPresenter(
  options: PresenterOptions,
): (nonce: string | null) => Promise<Attestation> {
  const { cluster, enclave, prove, ownCheckpoints, grace } = options;
  const orLastProof = createFallback<BootProof>();
  const orLastCollateral = createFallback<Collateral | null>();
  return async (nonce) => {
    const proof = await orLastProof(prove());
    const { wallet, bootKey, tlsKey, blockNumber, blockHash } = proof;
    const keys = { wallet, bootKey, tlsKey };
    const preimage = { domain: bootDomain, ...cluster, ...keys, blockNumber, blockHash };
    const reportData = bootReportData({ ...preimage, blockNumber: BigInt(blockNumber) });
    if (nonce !== null) reportData.set(hexToBytes(nonce), 32);
    const freshQuote = nonce === null ? {} : await enclave.quote(reportData);
    const presented: BootProof = { ...proof, ...freshQuote };
    return {
      ...presented,
      vmConfig: enclave.vmConfig,
      reportData: bytesToHex(reportData),
      preimage,
      collateral: await orLastCollateral(findCollateral(presented, options)),
      checkpoints: ownCheckpoints(),
      grace,
    };
  };
}

/** @returns a function that resolves with the last result, if there is one and the next one takes too long */
function createFallback<Value>(): (next: Promise<Value>) => Promise<Value> {
  let last: Value | undefined;
  return (next) => {
    const saved = next.then((value) => {
      last = value;
      return value;
    });
    if (last === undefined) return saved;
    return Promise.race([saved, pause<Value>(refreshWaitMs, last, { ref: false })]);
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
