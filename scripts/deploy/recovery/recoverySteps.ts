/** Plans the transactions of a recovery. This file does no I/O. */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { toRecoveryRequest } from "../../backup/planRecovery.ts";
import type { Bytes32 } from "../../deploymentState/deployment.ts";
import { hasUnknownNodes, type Membership } from "../../deploymentState/membership.ts";
import { type ChainState, type Plan, planDeployment } from "../plan/plan.ts";
import type { DesiredState, Step } from "../plan/planTypes.ts";
import { gasLimits } from "../transactions/gas.ts";
import type { RecoveryRun } from "./recoveryFolder.ts";
import { withScheduledCalls } from "./scheduledRecovery.ts";

type RecoveryQuery = Pick<RecoveryRun, "plan" | "scheduled"> & {
  /** That of the folder's release and values, before this run's options. */
  readonly folderHash: Bytes32;
};

const declareRecovery = AbiFunction.fromAbi(membershipAbi, "declareRecovery");

export function isUndeclared(
  { recovery }: DesiredState["deployment"],
  membership: Membership,
): boolean {
  return (recovery?.number ?? 0) > (membership.recovery?.number ?? 0);
}

/**
 * Until the declaration is mined, the calls do not depend on the new members' wallets. So a timelock gets all of them in
 * one operation, and each later run finds that operation again.
 */
export function planRecoverySteps(
  desired: DesiredState,
  chainState: ChainState,
  { plan, scheduled = null, folderHash }: RecoveryQuery,
): Plan {
  const { deployment } = desired;
  const { membership } = chainState;
  // If an endpoint lags behind the declaration, the contract refuses this number. It would accept the next one.
  const { number = 0, unfinished } = deployment.recovery ?? {};
  const refusals = findRefusals(desired, chainState, folderHash);
  if (unfinished === undefined || !isUndeclared(deployment, membership)) {
    const planned = planDeployment(desired, chainState);
    return { ...planned, refusals: [...refusals, ...planned.refusals] };
  }
  const names = Object.keys(deployment.members);
  const members = Object.fromEntries(names.map((name) => [name, null]));
  const afterwards = planDeployment(
    { ...desired, deployment: { ...deployment, members } },
    { ...chainState, spareTokens: [], runningMembers: [] },
  );
  const request = toRecoveryRequest(
    { source: plan.source, number },
    {
      genesisSize: names.length,
      expiry: unfinished.expirySeconds,
    },
  );
  const declaration: Step = {
    what: `declare recovery ${number}, which ends all memberships`,
    by: membership.owner,
    to: deployment.contract,
    data: AbiFunction.encodeData(declareRecovery, [request]),
    value: 0n,
    gas:
      gasLimits.declareRecovery +
      gasLimits.abandonedNode * BigInt(membership.remainingWallets.length),
  };
  const steps = withScheduledCalls([declaration, ...afterwards.steps], scheduled);
  return { ...afterwards, steps, refusals: [...refusals, ...afterwards.refusals] };
}

function findRefusals(
  { deployment, composeHashes }: DesiredState,
  { membership, kmsRoot }: ChainState,
  folderHash: Bytes32,
): readonly string[] {
  const isAllowed = (hash: Bytes32) => membership.composeHashes.includes(hash);
  // The machines may be lost while an upgrade waits for the owner. An old copy of the folder has no allowed hash at all.
  const isUpgrading = deployment.composeHashes.some(isAllowed);
  const refusals = composeHashes
    .filter((hash) => !isAllowed(hash) && !(isUpgrading && hash === folderHash))
    .map(
      (hash) =>
        `a recovery allows no new compose hash, and the new members would have ${hash}: expected the release and the values that the cluster last had. To change one, first run deploy with it, without --recover and without a provider`,
    );
  const [secretsRoot] = membership.kmsRoots ?? [];
  if (secretsRoot !== kmsRoot) {
    refusals.push(
      `the backup needs keys of the KMS root ${secretsRoot}, but new machines get those of ${kmsRoot}: restore it into a new cluster instead`,
    );
  }
  if (isUndeclared(deployment, membership)) return refusals;
  const wallets: readonly unknown[] = Object.values(deployment.members);
  const { number, genesisSize = 0 } = membership.recovery ?? {};
  if (membership.mandate === 0 && wallets.length < genesisSize)
    refusals.push(
      `recovery ${number} was declared for more members: expected --members ${genesisSize}`,
    );
  if (hasUnknownNodes(deployment, membership)) {
    refusals.push(
      `recovery ${number} has members that this folder does not list: expected the newest copy of the folder`,
    );
  }
  return refusals;
}
