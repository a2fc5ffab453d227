/** Checks that a quote speaks for this member, through this boot key, on this cluster, now. */
import type { Evidence } from "../../../node/src/tee/appraise.ts";
import { check } from "../../../node/src/tee/check.ts";
import { ageByChain } from "../../../node/src/tee/freshness.ts";
import { statementChecks } from "../../../node/src/tee/statement.ts";
import type { Presented, Standards } from "./evidenceTypes.ts";
import { type Finding, failed, findingOf, ok } from "./finding.ts";

/** Half of the report data: the statement takes the first half, the nonce the second. */
const halfDigits = 64;

/** @throws ChainError if the block cannot be looked up */
export async function bindingFindings(
  { proof, quote }: Evidence,
  { member, nonce }: Pick<Presented, "member" | "nonce">,
  standards: Standards,
): Promise<readonly Finding[]> {
  const saidNonce = quote.reportData.slice(halfDigits);
  // Computed again, for the contract's wallet and the verifier's own chain and contract.
  const expected = { quote, proof: { ...proof, wallet: member.id } };
  const statement = [...statementChecks(expected, standards.cluster, saidNonce)];
  return [
    findingOf("roster", check("wallet", member.id, proof.wallet)),
    ...statement.map((one) => findingOf("roster", one)),
    findingOf("freshness", check("nonce", nonce, saidNonce)),
    ...(await blockFindings(proof, standards)),
  ];
}

async function blockFindings(
  { blockNumber, blockHash }: Evidence["proof"],
  { head, blockAt, maxAgeMs }: Standards,
): Promise<readonly Finding[]> {
  const named = BigInt(blockNumber);
  const block = await blockAt(named);
  if (block?.hash !== blockHash) {
    const expected = `block ${blockNumber} ${block?.hash ?? "to be on the chain"}`;
    return [
      failed("freshness", "block", { expected, actual: `block ${blockNumber} ${blockHash}` }),
    ];
  }
  const ageMs = await ageByChain(named, head, blockAt);
  const actual = `block ${blockNumber}, ${ageMs === 0 ? "up to date" : `out of date for ${ageMs / 1_000} s`}`;
  if (ageMs <= maxAgeMs) return [ok("freshness", "block", actual)];
  const expected = `a block that was up to date ${maxAgeMs / 1_000} s ago`;
  return [failed("freshness", "block", { expected, actual })];
}
