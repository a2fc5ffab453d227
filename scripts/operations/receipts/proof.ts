/**
 * Checks a proof of a key's value against the contract's roster, step by step and offline.
 *
 * Safety assumes: what certificate.ts does, and that SHA-256 holds.
 */
import { z } from "zod";
import { type Proof, proofSchema, stateProofIn } from "../../../node/src/runtime/proofs/proof.ts";
import { sha256Bytes } from "../../../node/src/storage/digest.ts";
import { stateHashOf } from "../../../node/src/store/stateHash.ts";
import { readJson } from "../../lib/readJson.ts";
import {
  checkCertificate,
  checkCluster,
  failed,
  type Judged,
  judged,
  ok,
  type StepTaken,
} from "./certificate.ts";
import type { SavedRoster } from "./roster.ts";

export type ProofVerdict = Judged & {
  /** null when the format is not as expected. */
  readonly proof: Proof | null;
};

/** Only proofs name a key. */
export function isProof(text: string): boolean {
  return readJson(text, z.object({ key: z.object({}) })).ok;
}

/** @param text JSON, as `GET /proof` answers it */
export async function verifyProof(text: string, roster: SavedRoster): Promise<ProofVerdict> {
  const read = readJson(text, proofSchema);
  if (!read.ok) {
    const detail = `expected a proof, as GET /proof answers it: ${read.problem}`;
    return { ...judged([failed("format", detail)], null), proof: null };
  }
  const proof = read.value;
  const steps = [
    ok("format", `a proof of format ${proof.format}`),
    checkCluster(proof, roster),
    checkState(proof),
    ...(await checkCertificate(proof, roster)),
  ];
  return { ...judged(steps, proof), proof };
}

function checkState(proof: Proof): StepTaken {
  const { path, checkpoint, held } = proof;
  const hashed = stateHashOf(stateProofIn(proof), sha256Bytes);
  if (hashed === null) {
    return failed("state", held === null ? "the key's own leaf is there" : "not a key's own path");
  }
  const stateHash = `0x${Buffer.from(hashed, "latin1").toString("hex")}`;
  return stateHash === checkpoint.stateHash
    ? ok("state", `${path.length} hashes lead from the key to the state's hash ${stateHash}`)
    : failed("state", `expected the state's hash ${checkpoint.stateHash}, got ${stateHash}`);
}
