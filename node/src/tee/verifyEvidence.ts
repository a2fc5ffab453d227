/**
 * Checks evidence against the hardware's signatures, the contract and this node's policy, the cheapest checks first.
 */
import type { Admission, Appraisal } from "../runtime/attestation.ts";
import {
  admissionChecks,
  type Evidence,
  type Policy,
  type Presented,
  platformChecks,
  type Reference,
  toAppraisal,
} from "./appraise.ts";
import { requireAllPassed } from "./check.ts";
import type { CollateralStore } from "./collateral/collateralStore.ts";
import type { Freshness } from "./freshness.ts";
import type { Certificate } from "./quote/certificates.ts";
import { expectPck, verifyChainOfTrust } from "./quote/chainOfTrust.ts";
import type { VerifySignatures } from "./quote/quoteSignatures.ts";

export type EvidenceVerifier = {
  readonly freshness: Freshness;
  readonly root: Certificate;
  readonly collateral: CollateralStore;
  readonly verifySignatures: VerifySignatures;
  readonly policy: Policy;
};

/** Rejects with QuoteError or ChainError. */
export async function verifyEvidence(
  { freshness, root, collateral, verifySignatures, policy }: EvidenceVerifier,
  evidence: Evidence<Presented & { readonly quote: string }>,
  toReference: (admission: Admission) => Omit<Reference, "trust" | "policy" | "nowMs">,
): Promise<Appraisal> {
  const { proof, pck, log } = evidence;
  requireAllPassed(platformChecks(evidence));
  // Do this before fetching collateral for whatever model the evidence names.
  expectPck(pck, root);
  const usable = await collateral.getUsable(pck, freshness.timeMs());
  const trustRequest = { ...usable, quote: proof.quote, root: root.x509.toString() };
  const trust = await verifyChainOfTrust(trustRequest, verifySignatures);
  const { composeHash, osImageHash } = log.facts;
  const { deviceId } = pck;
  const request = { composeHash: composeHash ?? "", deviceId, osImageHash };
  const admission = await freshness.admission(request);
  // Not the time of the collateral, which stands still once the collateral has expired.
  const reference = { ...toReference(admission), trust, policy, nowMs: freshness.timeMs() };
  requireAllPassed(admissionChecks(evidence, reference));
  return toAppraisal(evidence, reference);
}
