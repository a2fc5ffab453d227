/** Whoever has an allowed KMS root can derive the cluster's secrets, so one endpoint's word for a root is not enough. */

import { kmsReader } from "../../deploymentState/kms.ts";
import type { DeployOptions } from "../options.ts";
import { encodeMembershipCreation } from "../plan/creation.ts";
import { planKmsRoots } from "../plan/kmsRoots.ts";
import type { ChainState } from "../plan/plan.ts";
import type { DesiredState } from "../plan/planTypes.ts";
import { findQuorumProblem } from "./endpointQuorum.ts";

/** @returns the reasons not to send a plan that relies on the root in `chainState`; one sentence each */
export async function confirmKmsRoot(
  desired: DesiredState,
  chainState: ChainState,
  options: Pick<DeployOptions, "rpc" | "dir" | "kmsRoot" | "unlocked" | "secrets">,
): Promise<readonly string[]> {
  const { deployment } = desired;
  const { kmsRoot, isDeployed } = chainState;
  const claim = `--rpc reports the KMS root ${kmsRoot}`;
  if (!isDeployed && !isDerivedFrom(kmsRoot, deployment)) {
    return [`${claim}, but has just reported another one: expected an endpoint that you trust`];
  }
  if (options.kmsRoot === kmsRoot) return [];
  if (options.kmsRoot !== undefined) {
    return [`${claim}, but --kms-root is ${options.kmsRoot}: check both with the KMS's operator`];
  }
  if (isDeployed && planKmsRoots(desired, chainState).calls.length === 0) return [];
  const { rpc: rpcUrl, dir, secrets, unlocked } = options;
  const problem = await findQuorumProblem(
    { rpcUrl, dir, secrets, deployment, isUnlocked: unlocked !== undefined },
    kmsRoot,
    (rpc) => kmsReader(rpc, deployment.kms).root(),
  );
  const remedy =
    "expected endpoints that agree, or --kms-root with the root that the KMS's operator names";
  return problem === null ? [] : [`${claim}, ${problem}: ${remedy}`];
}

/** The address of a new contract was computed from an earlier response. */
export function isDerivedFrom(
  kmsRoot: ChainState["kmsRoot"],
  { contract, creation, members }: DesiredState["deployment"],
): boolean {
  if (creation === undefined) return false;
  const genesisSize = Object.keys(members).length;
  return encodeMembershipCreation({ ...creation, kmsRoot, genesisSize }).contract === contract;
}
