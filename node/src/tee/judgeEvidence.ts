/**
 * Checks evidence against the hardware's signatures, the contract and this node's policy, the cheapest checks first.
 */
import type { Admission, Appraisal } from "../runtime/attestation.ts";
import {
  admissionChecks,
  appraisalOf,
  type Evidence,
  type Policy,
  type Presented,
  platformChecks,
  type Reference,
} from "./appraise.ts";
import { rejectFirst } from "./check.ts";
import type { CollateralStore } from "./collateral/collateralStore.ts";
import type { Freshness } from "./freshness.ts";
import type { Certificate } from "./quote/certificates.ts";
import { expectPck, verifyChainOfTrust } from "./quote/chainOfTrust.ts";
import type { VerifySignatures } from "./quote/quoteSignatures.ts";

export type EvidenceJudge = {
  readonly freshness: Freshness;
  readonly root: Certificate;
  readonly collateral: CollateralStore;
  readonly verifySignatures: VerifySignatures;
  readonly policy: Policy;
};

/** @throws QuoteError, ChainError, as a rejected promise */
export async function judgeEvidence(
  { freshness, root, collateral, verifySignatures, policy }: EvidenceJudge,
  evidence: Evidence<Presented & { readonly quote: string }>,
  referenceOf: (admission: Admission) => Omit<Reference, "trust" | "policy">,
): Promise<Appraisal> {
  const { proof, pck, log } = evidence;
  rejectFirst(platformChecks(evidence));
  // Do this before fetching collateral for whatever model the evidence names.
  expectPck(pck, root);
  const usable = await collateral.usable(pck, freshness.timeMs());
  const question = { ...usable, quote: proof.quote, root: root.x509.toString() };
  const trust = await verifyChainOfTrust(question, verifySignatures);
  const { composeHash, osImageHash } = log.facts;
  const { deviceId } = pck;
  const request = { composeHash: composeHash ?? "", deviceId, osImageHash };
  const reference = referenceOf(await freshness.admission(request));
  rejectFirst(admissionChecks(evidence, { ...reference, trust, policy }));
  return appraisalOf(evidence, trust);
}
