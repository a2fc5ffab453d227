/**
 * Finds out who had to sign a checkpoint from before a recovery, and whether its entries led to the present state.
 *
 * Recoveries divide a contract's life into clusters, numbered from 0. Recovery N ends cluster N - 1, and starts cluster N
 * from a checkpoint of any earlier cluster. So the clusters form a tree, and only the path to the newest one is kept.
 */
import { isNewestLog } from "../../../node/src/consensus/state/beginning.ts";
import type { Certified } from "../../../node/src/runtime/proofs/certified.ts";
import { noLogRoot } from "../../../node/src/runtime/proofs/certified.ts";
import { sha256Chain } from "../../../node/src/storage/digest.ts";
import {
  type CertificateVerdict,
  checkCertificate,
  failed,
  type History,
  ok,
  toHash,
  toVerdict,
  type VerificationStep,
} from "./certificate.ts";
import { type SavedRecovery, type SavedRoster, toSavedRoster } from "./roster.ts";

type Checkpoint = Certified["checkpoint"];
type Fate = { readonly history: History; readonly detail: string };

export type Claim = {
  readonly kind: "receipt" | "proof";
  /** The entry that a receipt proves, or the last entry of a proof's state. */
  readonly index: number;
  /** The checks that lead from the claim to the checkpoint. */
  readonly steps: readonly VerificationStep[];
};

/** Completes the checks of a receipt or a proof with those of its checkpoint. */
export async function judgeClaim(
  claim: Claim,
  certified: Certified,
  roster: SavedRoster,
): Promise<CertificateVerdict> {
  const { checkpoint } = certified;
  const recoveries = listRecoveries(roster);
  const ending = findEndingRecovery(recoveries, checkpoint);
  const signed = await checkCertificate(certified, selectSigningRoster(roster, checkpoint));
  if (ending === undefined) return toVerdict([...claim.steps, ...signed], certified);
  const steps = [
    ...claim.steps,
    ...signed.filter(({ step }) => step !== "beginning"),
    ok("beginning", `log origin ${checkpoint.beginning} is from before recovery ${ending.number}`),
  ];
  const verdict = toVerdict(steps, certified);
  if (!verdict.holds) return verdict;
  const fate = traceEntry(claim.index, checkpoint, ending, recoveries);
  return { ...toVerdict([...steps, checkFate(claim, fate)], certified), history: fate.history };
}

/** @returns the last roster of the cluster whose log the checkpoint names, or else the present roster */
export function selectSigningRoster(roster: SavedRoster, checkpoint: Checkpoint): SavedRoster {
  const ending = findEndingRecovery(listRecoveries(roster), checkpoint);
  if (roster.format !== 3 || ending === undefined) return roster;
  const { chainId, contract, contractVersion, block } = roster;
  return toSavedRoster({ chainId, contract, contractVersion, block, ...ending.abandoned });
}

/** Whether a log has had this name at any time. @param beginnings oldest first */
export function isLogName(beginnings: readonly string[], name: string): boolean {
  if (beginnings.includes(name)) return true;
  const all = beginnings.map(toHash);
  return all.some((_, index) =>
    isNewestLog({ beginnings: all.slice(0, index + 1) }, toHash(name), sha256Chain),
  );
}

function listRecoveries(roster: SavedRoster): readonly SavedRecovery[] {
  return roster.format === 3 ? roster.recoveries : [];
}

/** The recovery that ended the checkpoint's cluster. */
function findEndingRecovery(recoveries: readonly SavedRecovery[], { beginning }: Checkpoint) {
  return recoveries.find(({ abandoned }) => isLogName(abandoned.beginnings, beginning));
}

/** Walks back from the present cluster, until a recovery starts from the entry's cluster or skips it. */
function traceEntry(
  index: number,
  checkpoint: Checkpoint,
  ending: SavedRecovery,
  recoveries: readonly SavedRecovery[],
): Fate {
  const newest = recoveries.at(-1);
  const source = newest && findEndingRecovery(recoveries, newest.checkpoint);
  if (newest === undefined || source === undefined)
    return { history: "unknown", detail: "a recovery names a log that the roster does not list" };
  if (source === ending) return compareWithBackup(index, checkpoint, newest);
  if (source.number > ending.number)
    return traceEntry(index, checkpoint, ending, recoveries.slice(0, recoveries.indexOf(source)));
  const detail = `recovery ${newest.number} went back to a backup from before this log began`;
  return { history: "abandoned", detail };
}

/** Indexes go on across a cold start, but the same index may then hold another entry. */
function compareWithBackup(
  index: number,
  checkpoint: Checkpoint,
  { number, checkpoint: backup }: SavedRecovery,
): Fate {
  const rollback = `recovery ${number} went back to entry ${backup.index}`;
  const isRescue = backup.logRoot === noLogRoot;
  if (index > backup.index && isRescue) {
    const detail = `${rollback} and one member's later entries, which may or may not include entry ${index}`;
    return { history: "unknown", detail };
  }
  if (index > backup.index)
    return { history: "abandoned", detail: `${rollback}, and abandoned entry ${index}` };
  const isSameLog =
    checkpoint.index === backup.index && !isRescue
      ? checkpoint.logRoot === backup.logRoot
      : checkpoint.beginning === backup.beginning;
  if (isSameLog) return { history: "kept", detail: `${rollback}, and kept entry ${index}` };
  const detail = `${rollback} of another log, in which a cold start may have replaced entry ${index}`;
  return { history: "unknown", detail };
}

/** A restore itself changes keys, so no proof from before it describes the recovered state. */
function checkFate({ kind }: Claim, { history, detail }: Fate): VerificationStep {
  if (kind === "proof")
    return failed("history", `${detail}; request a new proof for the present state`);
  return history === "kept" ? ok("history", detail) : failed("history", detail);
}
