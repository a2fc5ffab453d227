/** Checks the first request of a recovery's restore against the contract's declaration, and the app's endorsement. */
import type { RestorePlan } from "../../stateMachine/backup/progress.ts";
import { type KnownRecovery, recoveryBump } from "../../stateMachine/backup/recovery.ts";
import { describeOtherBackup } from "../../stateMachine/backup/recoveryChecks.ts";
import type { Endorsement } from "./format.ts";
import type { PrivateSeal } from "./privateSeal.ts";

type Request = Pick<RestorePlan, "index" | "itemCount" | "services" | "staged"> & {
  readonly clusterVersion: number;
  readonly endorsement?: Endorsement | undefined;
};

export type DeclaredRestoreOptions = {
  readonly recovery: KnownRecovery;
  readonly cluster: { readonly chainId: number; readonly contract: string };
  readonly privateSeal: Pick<PrivateSeal, "findEndorsementProblem">;
};

/** The endorsement is checked with the declared values, so the public record of a completed recovery is true. */
export async function planDeclaredRestore(
  { recovery, cluster: { chainId, contract }, privateSeal }: DeclaredRestoreOptions,
  { index, itemCount, services, staged, clusterVersion, endorsement }: Request,
): Promise<RestorePlan | { readonly problem: string }> {
  const { number, checkpoint, revision, backupTimeMs } = recovery;
  if (endorsement === undefined || staged?.signed?.stateHash !== checkpoint.stateHash)
    return { problem: describeOtherBackup(recovery) };
  const problem = await privateSeal.findEndorsementProblem({
    certified: { chainId, contract, checkpoint },
    time: backupTimeMs,
    revision,
    index,
    clusterVersion,
    endorsement,
  });
  if (problem !== null) return { problem };
  if (endorsement.recoveries >= number)
    return { problem: "the backup is from after this recovery: expected a backup of this chain" };
  return {
    revision,
    index,
    bump: (number - endorsement.recoveries) * recoveryBump,
    itemCount,
    services,
    origin: {
      contract,
      isSameChain: true,
      isSameContract: true,
      recovery: { number, backupTimeMs },
    },
    staged,
    hasPrivateState: true,
    keySource: endorsement.keySource,
  };
}
