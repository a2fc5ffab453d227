/**
 * Checks a proof of a key's value against the contract's roster, step by step and offline.
 *
 * Safety assumes: the same as certificate.ts, and that SHA-256 is secure.
 */
import { z } from "zod";
import { fromProofJson, type Proof, proofSchema } from "../../../node/src/runtime/proofs/proof.ts";
import { sha256Bytes } from "../../../node/src/storage/digest.ts";
import { stateHashFromProof } from "../../../node/src/store/stateHash.ts";
import { readJson } from "../../lib/readJson.ts";
import {
  type CertificateVerdict,
  checkCluster,
  failed,
  ok,
  toVerdict,
  type VerificationStep,
} from "./certificate.ts";
import { judgeClaim } from "./history.ts";
import type { SavedRoster } from "./roster.ts";

export type ProofVerdict = CertificateVerdict & {
  /** null when the format is not as expected. */
  readonly proof: Proof | null;
};

/** Tells proofs from receipts: only a proof has a `key` field. */
export function isProof(text: string): boolean {
  return readJson(text, z.object({ key: z.object({}) })).ok;
}

/** @param text JSON, as `GET /proof` returns it */
export async function verifyProof(text: string, roster: SavedRoster): Promise<ProofVerdict> {
  const parsed = readJson(text, proofSchema);
  if (!parsed.ok) {
    const detail = `expected a proof, as GET /proof returns it: ${parsed.problem}`;
    return { ...toVerdict([failed("format", detail)], null), proof: null };
  }
  const proof = parsed.value;
  const steps = [
    ok("format", `a proof of format ${proof.format}`),
    checkCluster(proof, roster),
    checkState(proof),
  ];
  const claim = { kind: "proof", index: proof.checkpoint.index, steps } as const;
  return { ...(await judgeClaim(claim, proof, roster)), proof };
}

function checkState(proof: Proof): VerificationStep {
  const { path, checkpoint, held } = proof;
  const computedHash = stateHashFromProof(fromProofJson(proof), sha256Bytes);
  if (computedHash === null) {
    return failed(
      "state",
      held === null ? "the key exists in the state" : "the path does not belong to the key",
    );
  }
  const stateHash = `0x${Buffer.from(computedHash, "latin1").toString("hex")}`;
  return stateHash === checkpoint.stateHash
    ? ok("state", `${path.length} hashes lead from the key to the state's hash ${stateHash}`)
    : failed("state", `expected the state's hash ${checkpoint.stateHash}, got ${stateHash}`);
}
