/**
 * Checks that a quorum of a contract's members signed a backup's checkpoint, or that one member signed a rescue. Anybody who
 * knows a public key of age can encrypt a file to it, so only this shows where a backup comes from.
 */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { recoverTextSigner } from "../../node/src/chain/signed/signatures.ts";
import {
  type BackupHeader,
  describeRescue,
  type Rescue,
} from "../../node/src/runtime/backup/format.ts";
import type { Certified } from "../../node/src/runtime/proofs/certified.ts";
import {
  checkCertificate,
  checkCluster,
  failed,
  ok,
  type VerificationStep,
} from "../verify/receipts/certificate.ts";
import { isLogName, selectSigningRoster } from "../verify/receipts/history.ts";
import { readRevocations, readRoster, type SavedRoster } from "../verify/receipts/roster.ts";

export type SignerVerdict = {
  readonly holds: boolean;
  readonly steps: readonly VerificationStep[];
  readonly roster: SavedRoster;
};

export async function checkSigners(
  { certified, rescue }: BackupHeader,
  roster: SavedRoster,
): Promise<SignerVerdict> {
  const signers = selectSigningRoster(roster, certified.checkpoint);
  const certificateSteps =
    rescue === undefined
      ? await checkCertificate(certified, signers)
      : [checkRescuer(certified, rescue, signers)];
  const steps = [
    checkCluster(certified, roster),
    ...certificateSteps.filter(({ step }) => step !== "beginning"),
    checkBeginning(certified.checkpoint.beginning, signers),
  ];
  return { holds: steps.every(({ result }) => result !== "failed"), steps, roster };
}

/**
 * A backup outlives its signers. If today's members did not sign it, this checks it against the members at the time of
 * the backup, which needs an endpoint that still has the state of that block.
 */
export async function checkSignersOnChain(
  header: BackupHeader,
  rpc: Endpoint,
  contract: string,
): Promise<SignerVerdict> {
  const current = await checkSigners(header, await readRoster(rpc, contract));
  const failures = current.steps.filter(({ result }) => result === "failed");
  const signersStep = header.rescue === undefined ? "quorum" : "member";
  if (failures.length !== 1 || failures[0]?.step !== signersStep) return current;
  const former = await readRoster(rpc, contract, header.block).then(
    (roster) => selectSigningRoster(roster, header.certified.checkpoint),
    () => null,
  );
  if (former === null) {
    const detail = `the endpoint lacks block ${header.block}, whose members may have signed: expected an archive node in --rpc, or --roster`;
    return { ...current, steps: [...current.steps, failed("former members", detail)] };
  }
  const latest = { blockHash: current.roster.block.hash };
  const members = await readRevocations(rpc, contract, former.members, latest);
  return await checkSigners(header, { ...former, members });
}

/** For use before a restore. @throws Error with the steps that failed */
export function requireConfirmed({ holds, steps }: SignerVerdict): void {
  if (holds) return;
  const failures = steps
    .filter(({ result }) => result === "failed")
    .map(({ step, detail }) => `${step}: ${detail}`);
  throw new Error(
    `nothing was written, because the signatures are not confirmed: ${failures.join("; ")}`,
  );
}

function checkRescuer(
  certified: Certified,
  rescue: Rescue,
  { members }: SavedRoster,
): VerificationStep {
  const signer = recoverTextSigner(describeRescue(certified, rescue), rescue.signature);
  const member = members.find(({ wallet, revoked }) => wallet === signer && !revoked);
  return member === undefined
    ? failed(
        "member",
        `expected a signature by a member that is not revoked, got one by ${signer ?? "nobody"}`,
      )
    : ok("member", `only ${signer}, the member in slot ${member.slot}, vouches for this rescue`);
}

/** Unlike a receipt, a backup stays valid after a cold start, and after a recovery that abandons it. */
function checkBeginning(beginning: string, roster: SavedRoster): VerificationStep {
  const formerBeginnings = roster.format === 1 ? [] : roster.formerBeginnings;
  return isLogName([...formerBeginnings, roster.beginning], beginning)
    ? ok("beginning", `log origin ${beginning} is the contract's genesis or one of its cold starts`)
    : failed(
        "beginning",
        `expected the contract's genesis or one of its cold starts, got ${beginning}; a saved list of members lacks the cold starts after it was saved`,
      );
}
