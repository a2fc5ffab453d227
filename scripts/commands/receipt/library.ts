/**
 * `dstack-cluster/client/verify`: the checks of `dstack-cluster receipt`, and of `verify` with keys, for programs on
 * Node.js.
 *
 * Safety assumes: the RPC endpoint tells the truth about the contract's roster. No node is trusted.
 */

import type { Proof } from "../../../node/src/runtime/proofs/proof.ts";
import { patientEndpoint } from "../../lib/patientEndpoint.ts";
import type { VerificationStep } from "../../operations/receipts/certificate.ts";
import { verifyProof as judgeProof } from "../../operations/receipts/proof.ts";
import { type EntryContent, toEntryContent } from "../../operations/receipts/report.ts";
import { readRoster, type SavedRoster } from "../../operations/receipts/roster.ts";
import { verifyReceipt as judgeReceipt } from "../../operations/receipts/verify.ts";

// biome-ignore lint/performance/noBarrelFile: programs find all of it in one place
export { checkKeysBy } from "../../operations/verify/keys.ts";

/** Everything that a receipt is checked against. It can be kept as JSON, for checks without the chain. */
export type Roster = SavedRoster;

type Verdict = {
  readonly holds: boolean;
  /** The checks, each with its result. */
  readonly steps: readonly VerificationStep[];
};
/** `entry`: the entry that the receipt proves, and its content. A receipt for another entry holds as well. */
export type ReceiptVerdict = Verdict & { readonly entry: EntryContent | null };
/** `proof`: the key, its value, and the revision. A proof for another key holds as well. */
export type ProofVerdict = Verdict & { readonly proof: Proof | null };

const callTimeoutMs = 10_000;

/** @throws Error when the chain does not answer, or the address holds no membership contract */
export function rosterOf(cluster: {
  readonly rpc: string;
  readonly contract: string;
}): Promise<Roster> {
  return readRoster(patientEndpoint(cluster.rpc, callTimeoutMs), cluster.contract);
}

/** @param text as the client's `receipt` returns it */
export async function verifyReceipt(text: string, roster: Roster): Promise<ReceiptVerdict> {
  const { holds, steps, entry } = await judgeReceipt(text, roster);
  return { holds, steps, entry: entry === null ? null : toEntryContent(entry) };
}

/** @param text as the client's `proof` returns it */
export async function verifyProof(text: string, roster: Roster): Promise<ProofVerdict> {
  const { holds, steps, proof } = await judgeProof(text, roster);
  return { holds, steps, proof };
}
