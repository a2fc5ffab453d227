/** Checks the variables that each CVM would get from `deploy --phala` or `deploy --vmm`. */
import { findEndpointProblems } from "../../operations/deploy/nodeEndpoints.ts";
import { buildEnvironment } from "../../operations/provision/memberEnvironment.ts";
import {
  findEnvironmentProblems,
  findSizeProblems,
} from "../../operations/provision/memberProblems.ts";
import { findHostProblems } from "../../operations/release/startProblems.ts";
import type { Mismatches } from "./mismatches.ts";
import type { ProvisionPlan } from "./provisionPlan.ts";

export async function checkMembers(
  plan: ProvisionPlan,
  { add, attempt }: Mismatches,
): Promise<void> {
  const { rollout, deployment, options, placements, outdated, existing } = plan;
  add(await findEnvironmentProblems(rollout, existing));
  add(
    findSizeProblems(
      rollout,
      outdated.filter(({ hasOtherFile }) => hasOtherFile),
    ),
  );
  const booting = outdated.map(({ name, variables }) => ({ name, variables }));
  for (const { member, machine } of placements) {
    const variables = await attempt(() => buildEnvironment(rollout, member, machine.gateway));
    if (variables !== null) booting.push({ name: member, variables });
  }
  for (const { name, variables } of booting) {
    add(
      findHostProblems(rollout.appCompose, variables).map((problem) => `${name}.env: ${problem}`),
    );
    add(findMissingCredentials(rollout, variables));
  }
  const keyLists = booting.map(({ variables: { RPC_KEYS = "" } }) => RPC_KEYS);
  add(await findEndpointProblems(deployment, options, keyLists));
}

/** A node starts without them, but writes no backups. */
function findMissingCredentials(
  { values: { BACKUP_S3_URL }, unset = [] }: ProvisionPlan["rollout"],
  { BACKUP_S3_CREDENTIALS }: Readonly<Record<string, string>>,
): readonly string[] {
  if (!BACKUP_S3_URL || BACKUP_S3_CREDENTIALS || unset.includes("BACKUP_S3_CREDENTIALS")) return [];
  return [
    "BACKUP_S3_URL needs BACKUP_S3_CREDENTIALS: expected it in this command's environment, or in the members' files",
  ];
}
