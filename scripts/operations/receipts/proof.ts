/**
 * Checks a proof of a key's value against the contract's roster, step by step and offline.
 *
 * Safety assumes: what certificate.ts does, and that SHA-256 holds.
 */
import { z } from "zod";
import { fromProofJson, type Proof, proofSchema } from "../../../node/src/runtime/proofs/proof.ts";
import { sha256Bytes } from "../../../node/src/storage/digest.ts";
import { stateHashFromProof } from "../../../node/src/store/stateHash.ts";
import { readJson } from "../../lib/readJson.ts";
import {
  type CertificateVerdict,
  checkCertificate,
  checkCluster,
  failed,
  ok,
  toVerdict,
  type VerificationStep,
} from "./certificate.ts";
import type { SavedRoster } from "./roster.ts";

export type ProofVerdict = CertificateVerdict & {
  /** null when the format is not as expected. */
  readonly proof: Proof | null;
};

/** Only proofs name a key. */
export function isProof(text: string): boolean {
  return readJson(text, z.object({ key: z.object({}) })).ok;
}

/** @param text JSON, as `GET /proof` returns it */
export async function verifyProof(text: string, roster: SavedRoster): Promise<ProofVerdict> {
  const read = readJson(text, proofSchema);
  if (!read.ok) {
    const detail = `expected a proof, as GET /proof returns it: ${read.problem}`;
    return { ...toVerdict([failed("format", detail)], null), proof: null };
  }
  const proof = read.value;
  const steps = [
    ok("format", `a proof of format ${proof.format}`),
    checkCluster(proof, roster),
    checkState(proof),
    ...(await checkCertificate(proof, roster)),
  ];
  return { ...toVerdict(steps, proof), proof };
}

function checkState(proof: Proof): VerificationStep {
  const { path, checkpoint, held } = proof;
  const hashed = stateHashFromProof(fromProofJson(proof), sha256Bytes);
  if (hashed === null) {
    return failed("state", held === null ? "the key's own leaf is there" : "not a key's own path");
  }
  const stateHash = `0x${Buffer.from(hashed, "latin1").toString("hex")}`;
  return stateHash === checkpoint.stateHash
    ? ok("state", `${path.length} hashes lead from the key to the state's hash ${stateHash}`)
    : failed("state", `expected the state's hash ${checkpoint.stateHash}, got ${stateHash}`);
}
