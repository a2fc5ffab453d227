/** Checks the variables that each CVM would get from `deploy --phala` or `deploy --vmm`. */
import { isLoopback } from "../../../node/src/config/rpcUrls.ts";
import { readCertificate } from "../../../node/src/config/values.ts";
import { checkPccs } from "../../diagnoses/machine.ts";
import { describeError } from "../../lib/failure.ts";
import { findHostProblems } from "../../release/startProblems.ts";
import { adviseNewDevice, findChangedDevices } from "../cvms/changedDevices.ts";
import { buildEnvironment } from "../cvms/memberEnvironment.ts";
import { findEnvironmentProblems, findSizeProblems } from "../cvms/memberProblems.ts";
import { checkRollingUpgrade } from "../cvms/oldMembers.ts";
import { formatDeployCommand } from "../cvms/readiness.ts";
import type { ProvisionPlan } from "../provision/provisionPlan.ts";
import { isHandingOver } from "../provision/provisionReadiness.ts";
import { checkBoots } from "./checkBoots.ts";
import type { Mismatches } from "./mismatches.ts";
import { findEndpointProblems, isDevelopmentChain, warnOfOwnEndpoint } from "./nodeEndpoints.ts";

const pccsTimeoutMs = 15_000;

export async function checkMembers(
  plan: ProvisionPlan,
  { add, attempt }: Mismatches,
): Promise<void> {
  const { rollout, deployment, placements, outdated, existing } = plan;
  const { options } = plan.run;
  add(findUnknownFiles(plan));
  add(findUnknownDevices(plan));
  if (outdated.some(({ name }) => !plan.newcomers.includes(name)))
    add(await checkRollingUpgrade(plan.run.rpc, rollout));
  add(await findEnvironmentProblems(rollout, existing));
  add(
    findSizeProblems(
      deployment,
      options.vmm === undefined ? "phala" : "vmm",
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
  add(await findEndpointProblems(deployment, options, keyLists, plan.previous));
  if (keyLists.length === 0 && isHandingOver(plan)) {
    // This is the last chance to change RPC_URLS without a delay.
    const present = existing.map(({ variables: { RPC_KEYS = "" } }) => RPC_KEYS);
    const lenient = { ...options, despiteSilence: true };
    add(await findEndpointProblems(deployment, lenient, present, plan.previous));
  }
  await warnOfOwnEndpoint(deployment, options);
  add(await findPccsProblems(plan));
  add(await checkBoots(plan, booting));
}

/** A run from an old copy of the folder would take the members back to its release and values. */
function findUnknownFiles({ chain, outdated, newcomers }: ProvisionPlan): readonly string[] {
  return outdated
    .filter(({ name }) => !newcomers.includes(name))
    .map(({ cvm }) => cvm.composeHash)
    .filter((hash) => !chain.deployment.composeHashes.includes(hash))
    .map(
      (hash) =>
        `a member has the compose hash ${hash}, which this folder has never deployed: expected the newest copy of the folder. ` +
        "To replace that file anyway, add the hash to composeHashes in deployment.json",
    );
}

/** The folder's devices are allowed, or are about to be, or the owner has removed them on purpose. */
function findUnknownDevices({ run, chain, rollout, existing }: ProvisionPlan): readonly string[] {
  const { deployment, allowed } = chain;
  if (deployment.devices === "any") return [];
  const known = { ...allowed, devices: [...allowed.devices, ...deployment.devices] };
  const command = formatDeployCommand(run.options.dir, deployment);
  return findChangedDevices(existing, rollout.machines, known).map(
    ({ device, found }) => `${found}; ${adviseNewDevice(command, device)}`,
  );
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

/** Running members have their collateral already, so a wrong service would stop them only days later. */
async function findPccsProblems({
  previous,
  deployment,
  run: { options },
}: ProvisionPlan): Promise<readonly string[]> {
  const { PCCS_URL = "", PCCS_CERTIFICATE = "" } = deployment.values;
  const { PCCS_URL: before = "" } = previous?.values ?? {};
  if (PCCS_URL === "" || PCCS_URL === before || options.despiteSilence) return [];
  if (isDevelopmentChain(options) && !isLoopback(PCCS_URL)) return [];
  const service = { pccsUrl: PCCS_URL, pccsCertificate: readCertificate(PCCS_CERTIFICATE) ?? null };
  const problems = await checkPccs(service, pccsTimeoutMs).then(
    (diagnoses) => diagnoses.filter(({ result }) => result !== "well").map(({ found }) => found),
    (error: unknown) => [describeError(error)],
  );
  return problems.map(
    (problem) =>
      `PCCS_URL: ${problem}; check the URL, or pass --despite-silence if only the CVMs can reach it`,
  );
}
