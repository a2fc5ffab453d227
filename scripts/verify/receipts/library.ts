/**
 * `dstack-cluster/client/verify`: lets Node.js programs run the checks of `dstack-cluster receipt`, and the key checks
 * of `verify`.
 *
 * Safety assumes that the RPC endpoint reports the contract's roster truthfully. No node is trusted.
 */

import type { Proof } from "../../../node/src/runtime/proofs/proof.ts";
import { createRetryingEndpoint } from "../../lib/patientEndpoint.ts";
import type { History, VerificationStep } from "./certificate.ts";
import { verifyProof as judgeProof } from "./proof.ts";
import { type EntryContent, toEntryContent } from "./report.ts";
import { readRoster, type SavedRoster } from "./roster.ts";
import { verifyReceipt as judgeReceipt } from "./verify.ts";

// biome-ignore lint/performance/noBarrelFile: programs find all of it in one place
export { checkKeysBy } from "../keys.ts";

/** Everything that a receipt is checked against. It can be saved as JSON, to verify receipts offline. */
export type Roster = SavedRoster;

type Verdict = {
  /** Whether the receipt or proof is valid. */
  readonly holds: boolean;
  /** Set only if it is authentic, and from before a recovery. Then only a receipt that is `kept` holds. */
  readonly history?: History;
  /** The checks, each with its result. */
  readonly steps: readonly VerificationStep[];
};
/**
 * `entry` is the entry that the receipt proves, with its content. Check that it is the entry you expect: a receipt for
 * another entry is valid too.
 */
export type ReceiptVerdict = Verdict & { readonly entry: EntryContent | null };
/**
 * `proof` has the key, its value and the revision. Check that it is the key you expect: a proof for another key is
 * valid too.
 */
export type ProofVerdict = Verdict & { readonly proof: Proof | null };

const callTimeoutMs = 10_000;

/** @throws Error if the RPC endpoint does not respond, or there is no membership contract at the address */
export function rosterOf(cluster: {
  readonly rpc: string;
  readonly contract: string;
}): Promise<Roster> {
  return readRoster(createRetryingEndpoint(cluster.rpc, callTimeoutMs), cluster.contract);
}

/** @param text the receipt, as returned by the client's `receipt` method */
export async function verifyReceipt(text: string, roster: Roster): Promise<ReceiptVerdict> {
  const { holds, steps, entry, history } = await judgeReceipt(text, roster);
  return {
    holds,
    ...(history && { history }),
    steps,
    entry: entry === null ? null : toEntryContent(entry),
  };
}

/** @param text the proof, as returned by the client's `proof` method */
export async function verifyProof(text: string, roster: Roster): Promise<ProofVerdict> {
  const { holds, steps, proof, history } = await judgeProof(text, roster);
  return { holds, ...(history && { history }), steps, proof };
}
