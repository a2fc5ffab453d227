/** Checks before anything is paid that members can start with the deployment's settings, and that changes take effect. */
import { join } from "node:path";
import { readTextIfExists } from "../../../node/src/lib/textFile.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { fileNames } from "../../deploymentState/deployment.ts";
import { readEnvironment } from "../../deploymentState/files.ts";
import { smallestNodeBytes } from "../../deploymentState/machineSize.ts";
import { printLine } from "../../lib/terminal.ts";
import type { ClusterValues } from "../../release/appCompose.ts";
import { type Release, readReleases, requireRelease } from "../../release/records.ts";
import {
  findHostProblems,
  findStartProblems,
  readMeasuredConfig,
  readMeasuredNode,
} from "../../release/startProblems.ts";
import { readSharedRecord } from "../cvms/bootRecords.ts";
import { readSecret, toRecipients } from "../cvms/defaults.ts";
import type { DeployOptions } from "../options.ts";
import type { ChainPhase } from "../plan/chainPhase.ts";
import type { ResolvedOptions } from "../resolveOptions.ts";
import type { Run } from "../run.ts";
import { checkPublicRoutes } from "./checkPublicRoutes.ts";
import { checkServiceChange, type ServiceChange } from "./checkServiceChange.ts";
import { findEndpointProblems, warnOfOwnEndpoint } from "./nodeEndpoints.ts";
import { type Findings, findOverriddenValues } from "./overriddenValues.ts";

export async function checkSettings(
  { rpc, options }: Run,
  phase: ChainPhase,
  resolved: ResolvedOptions,
): Promise<Findings> {
  const { deployment, appCompose, isDeployed } = resolved;
  const releases = await readReleases(options.record);
  const release = requireRelease(releases, deployment.release);
  const [before, after] = [
    readFormerVariables(options.dir),
    readMeasuredNode(appCompose.text).variables,
  ];
  const isNew = resolved.previousDeployment?.composeHashes.includes(appCompose.hash) !== true;
  const problems = findStartProblems(appCompose.text, release, smallestNodeBytes);
  const overridden = await findOverriddenValues(before, after, async () => {
    if (!isDeployed) return [];
    const { members } = await membershipReader(rpc, deployment.contract).membership();
    return members.map(({ endpoint }) => endpoint);
  });
  const change = findServiceChange(options.dir, resolved, releases, isNew);
  const config =
    (isNew || change) && problems.length === 0 ? readMeasuredConfig(appCompose.text) : null;
  const routes = config && isNew ? await checkPublicRoutes(config, release, options) : null;
  if (routes?.served && config?.publicRoutes.includes("open"))
    printLine(`In release ${release.version}, PUBLIC_ROUTES opens ${routes.served.join(", ")}.`);
  const tables = config && change && (await checkServiceChange(config, change, options.record));
  // A file that is deployed already must not keep the operator from replacing a member.
  return {
    refusals: [
      ...(isNew ? problems : []),
      // With a provider, the files are only one source of the members' variables, and its plan checks the result.
      ...(phase.name === "by-hand" ? await checkMemberFiles(options, resolved, isNew) : []),
      ...overridden.refusals,
      // Both refuse a release that cannot be loaded.
      ...new Set([...(routes?.refusals ?? []), ...(tables?.refusals ?? [])]),
    ],
    warnings: [
      ...(isNew ? [] : problems),
      ...overridden.warnings,
      ...(routes?.warnings ?? []),
      ...(tables?.warnings ?? []),
      ...(await findUnusedBackupKey(options.dir, after)),
    ],
  };
}

/** @returns null unless the run replaces a service's release. An unfinished upgrade can always be taken back. */
function findServiceChange(
  dir: string,
  { deployment, previousDeployment, appCompose, isDeployed }: ResolvedOptions,
  releases: readonly Release[],
  isNew: boolean,
): ServiceChange | null {
  const from = releases.find(({ version }) => version === previousDeployment?.release);
  const to = requireRelease(releases, deployment.release);
  if (!isDeployed || from?.service === undefined || to.service === undefined || from === to)
    return null;
  const booted = new Set(
    Object.keys(deployment.members).flatMap(
      (name) => readSharedRecord(dir, name)?.composeHash ?? [],
    ),
  );
  // Other holders' members, and those started by hand, may run any file that is still allowed.
  const mayRunTarget =
    booted.size === 0 || deployment.invited !== undefined ? !isNew : booted.has(appCompose.hash);
  const isGoingBack = releases.indexOf(to) < releases.indexOf(from);
  return isGoingBack && (mayRunTarget || booted.size > 1) ? null : { from, to, isGoingBack };
}

async function checkMemberFiles(
  options: DeployOptions,
  { deployment, appCompose }: ResolvedOptions,
  isNew: boolean,
): Promise<readonly string[]> {
  const [problems, keyLists]: [string[], string[]] = [[], []];
  for (const name of Object.keys(deployment.members)) {
    const variables = { ...(await readEnvironment(options.dir, name)), ...options.secrets };
    const { RPC_KEYS = "" } = variables;
    keyLists.push(RPC_KEYS);
    for (const problem of findHostProblems(appCompose.text, variables))
      problems.push(`${join(options.dir, `${name}.env`)}: ${problem}`);
  }
  if (!isNew) return problems;
  // CVMs that are started by hand are often in another network than this command.
  const lenient = { ...options, despiteSilence: true };
  await warnOfOwnEndpoint(deployment, options);
  return [...problems, ...(await findEndpointProblems(deployment, lenient, keyLists, null))];
}

/** From the measured file, because the operator may have changed a value by editing deployment.json. */
function readFormerVariables(dir: string): ClusterValues {
  try {
    return readMeasuredNode(readTextIfExists(join(dir, fileNames.appCompose)) ?? "").variables;
  } catch {
    // Every run writes this file, so it may be missing or damaged.
    return {};
  }
}

async function findUnusedBackupKey(
  dir: string,
  { BACKUP_RECIPIENTS = "" }: ClusterValues,
): Promise<readonly string[]> {
  const recipients = await toRecipients(readSecret(dir, fileNames.backupKey) ?? "");
  return recipients
    .filter((recipient) => !BACKUP_RECIPIENTS.includes(recipient))
    .map(
      (recipient) =>
        `a key in ${join(dir, fileNames.backupKey)} cannot open new backups: to use it, add ${recipient} to BACKUP_RECIPIENTS`,
    );
}
