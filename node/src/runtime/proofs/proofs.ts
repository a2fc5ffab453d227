/**
 * Proofs of the values of keys (protocol.md, "Checkpoints"). Clients check them.
 *
 * A Merkle tree exists only for the state at the last mark. If the key has not changed since that mark, the proof is
 * taken from that tree immediately. Otherwise it is taken from the tree of the next mark. The caller then waits until a
 * quorum has signed that state's hash.
 */
import { ClusterError } from "../../errors.ts";
import type { Bytes } from "../../store/bytes.ts";
import { versionAt } from "../../store/keyspace.ts";
import type { Proven } from "../state/marks.ts";
import type { Replicated } from "../state/replicated.ts";
import type { Certificates } from "./certificates.ts";
import type { SignedStateProof } from "./proof.ts";

/** Since the call began, no quorum has signed a state that this node has seen. */
export type ProofFault = { readonly code: "proof.unsigned"; readonly waitedMs: number };
export class ProofError extends ClusterError<ProofFault> {}

export type ProofsOptions = {
  readonly replicated: Pick<Replicated, "prove" | "read" | "isBuildingTree">;
  readonly certificates: Certificates;
  /** Maximum time for a caller to wait. It must be long enough to include the next mark. */
  readonly msMax: number;
  readonly nowMs: () => number;
  /** Resolves a little later, when there may be a new certificate. */
  readonly pause: () => Promise<unknown>;
};

export type Proofs = {
  /**
   * Proves what a client's key holds now, or held a little later.
   *
   * @param check throws when this node can no longer respond
   * @throws ProofError; and anything that `check` throws
   */
  prove(key: Bytes, check: () => void): Promise<SignedStateProof>;
  /** Call this before the state is hashed for another mark. */
  onStateHashed(): void;
};

type Caller = {
  readonly key: Bytes;
  /** The minimum revision of a proof. Before this revision, the key had a different value. */
  readonly revisionMin: number;
  /** Proofs without signatures yet, oldest first. */
  readonly candidates: Proven[];
};

/**
 * By the time that a checkpoint is signed, the state may already be hashed for the next one or two checkpoints, so
 * several proofs are kept.
 */
const candidatesMax = 8;

export function createProofs(options: ProofsOptions): Proofs {
  const { replicated, certificates, msMax, nowMs, pause } = options;
  const callers = new Set<Caller>();

  function collectProof({ key, revisionMin, candidates }: Caller): void {
    const proven = replicated.prove(key);
    if (proven !== null && proven.proof.revision >= revisionMin) candidates.push(proven);
    if (candidates.length > candidatesMax) candidates.shift();
  }

  async function findSignedProof({ candidates }: Caller): Promise<SignedStateProof | null> {
    const certificate = await certificates.newest();
    if (certificate === null) return null;
    const { stateHash } = certificate.checkpoint;
    const proven = candidates.find((candidate) => candidate.stateHash === stateHash);
    if (proven === undefined) return null;
    return { proof: proven.proof, certified: certificates.format(certificate) };
  }

  return {
    async prove(key, check) {
      const sinceMs = nowMs();
      const revisionMin = replicated.read(
        ({ data }, moment) => versionAt(data, key, moment.data)?.modRevision ?? moment.data,
      );
      const caller: Caller = { key, revisionMin, candidates: [] };
      collectProof(caller);
      callers.add(caller);
      try {
        for (;;) {
          const proof = await findSignedProof(caller);
          if (proof !== null) return proof;
          const waitedMs = Math.round(nowMs() - sinceMs);
          if (waitedMs >= msMax) throw unsignedError(waitedMs, replicated.isBuildingTree());
          await pause();
          check();
          // The Merkle tree of a restored state may have become ready, without a new mark to announce it.
          if (caller.candidates.length === 0) collectProof(caller);
        }
      } finally {
        callers.delete(caller);
      }
    },
    onStateHashed() {
      for (const caller of callers) collectProof(caller);
    },
  };
}

function unsignedError(waitedMs: number, isBuildingTree: boolean): ProofError {
  const message = isBuildingTree
    ? `this member is still building its Merkle tree after ${waitedMs} ms: try again later, or ask another member`
    : `no quorum of the members has signed the state within ${waitedMs} ms`;
  return new ProofError({ code: "proof.unsigned", waitedMs }, message);
}
