/**
 * The common part of receipts and proofs: reads a checkpoint, and checks whether a quorum of the contract's roster
 * signed it. It works offline and reports each step.
 *
 * Safety assumes: the roster is the contract's, and keccak-256 and secp256k1 are secure. The list of signers is
 * compared with the signatures, never trusted.
 */
import { createCheckpointSignerRecoverer } from "../../../node/src/chain/signed/checkpointTypedData.ts";
import type { Checkpoint } from "../../../node/src/consensus/checkpoints/checkpoint.ts";
import { isNewestLog } from "../../../node/src/consensus/state/beginning.ts";
import { type Hash, hash } from "../../../node/src/consensus/state/ids.ts";
import { quorumSize } from "../../../node/src/consensus/state/quorum.ts";
import type { Certified } from "../../../node/src/runtime/proofs/certified.ts";
import { sha256Chain } from "../../../node/src/storage/digest.ts";
import type { SavedRoster } from "./roster.ts";

/**
 * `ignored`: a valid signature by somebody who is not on the roster or was revoked. It does not
 * count, and does no harm: members come and go.
 */
export type StepResult = "ok" | "failed" | "ignored";
export type VerificationStep = {
  readonly step: string;
  readonly result: StepResult;
  readonly detail: string;
};

/** Whether the present state descends from an entry that was written before a recovery. */
export type History = "kept" | "abandoned" | "unknown";

/** The result of the steps; `certified` is null if the format is not as expected. */
export type CertificateVerdict = {
  /** True when no step failed. */
  readonly holds: boolean;
  readonly steps: readonly VerificationStep[];
  readonly certified: Certified | null;
  /** Set only if it is authentic, and from before a recovery. */
  readonly history?: History;
};

export function toVerdict(
  steps: readonly VerificationStep[],
  certified: Certified | null,
): CertificateVerdict {
  return { holds: steps.every(({ result }) => result !== "failed"), steps, certified };
}

/** Adds the result of a check that was made elsewhere. */
export function withStep<Verdict extends CertificateVerdict>(
  verdict: Verdict,
  step: VerificationStep,
): Verdict {
  return { ...verdict, ...toVerdict([...verdict.steps, step], verdict.certified) };
}

export async function checkCertificate(
  certified: Certified,
  roster: SavedRoster,
): Promise<readonly VerificationStep[]> {
  const signatures = await Promise.all(
    certified.signatures.map((signature) => checkSignature(certified, signature, roster)),
  );
  const validCount = signatures.filter(({ result }) => result === "ok").length;
  return [...signatures, checkQuorum(validCount, roster), checkBeginning(certified, roster)];
}

export function checkCluster(
  { chainId, contract }: Certified,
  roster: SavedRoster,
): VerificationStep {
  const actual = `contract ${contract} on chain ${chainId}`;
  if (chainId === roster.chainId && contract === roster.contract) return ok("cluster", actual);
  const expected = `contract ${roster.contract} on chain ${roster.chainId}`;
  return failed("cluster", `expected ${expected}, got ${actual}`);
}

type Signature = Certified["signatures"][number];

async function checkSignature(
  { chainId, contract, checkpoint }: Certified,
  { slot, wallet, signature }: Signature,
  roster: SavedRoster,
): Promise<VerificationStep> {
  const { members } = roster;
  const step = `signature ${slot}`;
  const contractVersion = roster.format === 1 ? 1 : roster.contractVersion;
  const recover = createCheckpointSignerRecoverer({ chainId, contract, contractVersion });
  const signer = await recover(toCheckpoint(checkpoint), signature);
  if (signer === null) return failed(step, "not a signature with low s and v 27 or 28");
  if (signer !== wallet)
    return failed(step, `expected a signature by ${wallet}, got one by ${signer}`);
  const member = members.find((candidate) => candidate.wallet === signer);
  if (member === undefined) return ignored(step, `by ${signer}, who is not on the roster`);
  if (member.revoked) return ignored(step, `by ${signer}, who was revoked`);
  return member.slot === slot
    ? ok(step, `by ${signer}, the member in slot ${slot}`)
    : failed(step, `by ${signer}: expected slot ${member.slot}, as the roster has it`);
}

function checkQuorum(
  validCount: number,
  { format, members, mandate, block }: SavedRoster,
): VerificationStep {
  // Before genesis the roster is incomplete, so a quorum of it proves nothing.
  if (mandate === 0 && format === 3)
    return failed("quorum", "the new members of the contract's recovery have not all registered");
  if (mandate === 0) return failed("quorum", "the contract's mandate 1 has not begun");
  const needed = quorumSize(members.length);
  const summary = `of ${members.length} members signed, ${needed} are needed`;
  const detail = `${validCount} ${summary}; roster of mandate ${mandate} at block ${block.number}`;
  return validCount >= needed ? ok("quorum", detail) : failed("quorum", detail);
}

/**
 * The checkpoint must belong to the newest log, because before a cold start the same index may have held another entry.
 */
function checkBeginning(
  { checkpoint: { beginning } }: Certified,
  roster: SavedRoster,
): VerificationStep {
  if (beginning === roster.beginning)
    return ok(
      "beginning",
      `log origin ${beginning} matches the contract's latest cold start or genesis`,
    );
  const formerBeginnings = roster.format === 1 ? [] : roster.formerBeginnings;
  const beginnings = [...formerBeginnings, roster.beginning].map(toHash);
  return isNewestLog({ beginnings }, toHash(beginning), sha256Chain)
    ? ok(
        "beginning",
        `log origin ${beginning} combines an earlier origin with the contract's latest cold start`,
      )
    : failed(
        "beginning",
        `expected the contract's latest cold start or genesis, ${roster.beginning}, got ${beginning}`,
      );
}

function toCheckpoint({ index, ...hexHashes }: Certified["checkpoint"]): Checkpoint {
  const { beginning, logRoot, stateHash } = hexHashes;
  const hashes = { logRoot: toHash(logRoot), stateHash: toHash(stateHash) };
  return { beginning: toHash(beginning), index, ...hashes };
}

export const ok = (step: string, detail: string): VerificationStep => ({
  step,
  result: "ok",
  detail,
});
export const failed = (step: string, detail: string): VerificationStep => ({
  step,
  result: "failed",
  detail,
});
const ignored = (step: string, detail: string): VerificationStep => ({
  step,
  result: "ignored",
  detail,
});
export const toHash = (word: string): Hash => hash(word.slice(2));
