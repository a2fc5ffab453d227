/** Checks that a quote is bound to this member, this boot key and this cluster, and that it is fresh. */
import type { Evidence } from "../../node/src/tee/appraise.ts";
import { check } from "../../node/src/tee/check.ts";
import { ageByChain } from "../../node/src/tee/freshness.ts";
import { statementChecks } from "../../node/src/tee/statement.ts";
import type { AttestationPolicy, PresentedEvidence } from "./evidenceTypes.ts";
import { asUnjudged, type Finding, failed, ok, skipped, toFinding } from "./finding.ts";

/**
 * The number of hex digits in half of the report data. The statement takes the first half, and the nonce the second.
 */
const halfReportDataDigits = 64;

export function checkBinding(
  { proof, quote }: Evidence,
  { member, nonce }: Pick<PresentedEvidence, "member" | "nonce">,
  policy: AttestationPolicy,
): readonly Finding[] {
  const quotedNonce = quote.reportData.slice(halfReportDataDigits);
  // The statement is recomputed from the wallet that the contract lists, and from the verifier's own chain id and
  // contract.
  const expected = { quote, proof: { ...proof, wallet: member.id } };
  const statement = [...statementChecks(expected, policy.cluster, quotedNonce)];
  return [
    toFinding("roster", check("wallet", member.id, proof.wallet)),
    ...statement.map((statementCheck) => toFinding("roster", statementCheck)),
    toFinding("freshness", check("nonce", nonce, quotedNonce)),
  ];
}

/**
 * The nonce proves that a quote is fresh, so its block may be old unless the caller sets a limit. At a first contact, the
 * block shows that the verifier's endpoints follow the member's chain, and are not behind.
 *
 * @throws ChainError if the block cannot be looked up
 */
export async function checkBlock(
  { blockNumber, blockHash }: Evidence["proof"],
  { head, blockAt, maxAgeMs, isLean, isRecheck }: AttestationPolicy,
): Promise<readonly Finding[]> {
  if (head === null) return [skipped("freshness", "block", "the chain cannot be read")];
  if (isRecheck && maxAgeMs === null)
    return [skipped("freshness", "block", "the nonce shows that the quote is fresh")];
  const quotedBlockNumber = BigInt(blockNumber);
  const block = await blockAt(quotedBlockNumber, blockHash);
  if (block?.hash !== blockHash) {
    const expected = `block ${blockNumber} ${block?.hash ?? "to be on the chain"}`;
    // Either side may be behind, or may not have seen a reorganisation yet.
    const actual = `block ${blockNumber} ${blockHash}`;
    return [asUnjudged("members", failed("freshness", "block", { expected, actual }))];
  }
  const ageMsMax = maxAgeMs ?? Number.POSITIVE_INFINITY;
  // A proof is never older than its block.
  if (isLean && head.timestampMs - block.timestampMs <= ageMsMax)
    return [ok("freshness", "block", `block ${blockNumber}`)];
  const ageMs = await ageByChain(quotedBlockNumber, head, blockAt);
  const actual = `block ${blockNumber}, ${ageMs === 0 ? "up to date" : `out of date for ${ageMs / 1_000} s`}`;
  if (ageMs <= ageMsMax) return [ok("freshness", "block", actual)];
  const expected = `a block that was up to date ${ageMsMax / 1_000} s ago`;
  return [asUnjudged("members", failed("freshness", "block", { expected, actual }))];
}
