/**
 * `deploy --phala` and `deploy --vmm`: from a release to a verified cluster. All transactions are those of the
 * step-by-step `deploy`. They are planned and sent once before the CVMs boot, once to admit them, and once after
 * an upgrade.
 */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { createRetryingEndpoint } from "../../lib/patientEndpoint.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import { finishImageMove } from "../../operations/deploy/apps.ts";
import { confirm } from "../../operations/deploy/confirm.ts";
import {
  type Bytes32,
  fileNames,
  type Hosting,
  readDeployment,
  writeDeployment,
} from "../../operations/deploy/deployment.ts";
import type { DeployOptions } from "../../operations/deploy/options.ts";
import { finishRecovery } from "../../operations/deploy/recoveryFolder.ts";
import { fetchAttestation, readAllowedIssuers } from "../../operations/deploy/running.ts";
import { splitStepsBySender } from "../../operations/deploy/votes.ts";
import { readSecret, storeSecrets } from "../../operations/provision/defaults.ts";
import { firstKey, writeFirstKey } from "../../operations/provision/firstKey.ts";
import { describeRetired } from "../../operations/provision/kmsPin.ts";
import { recordEnvironment } from "../../operations/provision/memberEnvironment.ts";
import { fetchMemberState } from "../../operations/provision/memberState.ts";
import { isCrowded } from "../../operations/provision/placement.ts";
import {
  awaitHealth,
  awaitWallet,
  changeImage,
  createCvm,
  listMembers,
  requireStart,
  updateMember,
  updateMembers,
} from "../../operations/provision/rollout.ts";
import { HopelessError, waitUntilSolved } from "../../operations/provision/wait.ts";
import { auditCluster } from "../../operations/verify/auditCluster.ts";
import type { VerifyOptions } from "../../operations/verify/options.ts";
import {
  formatReport,
  isAccepted,
  type Report,
  reportToJson,
} from "../../operations/verify/report.ts";
import { localVerifyOptions } from "../shared/verifyOptions.ts";
import { formatWait, planChain } from "./chainPlan.ts";
import { checkMembers } from "./checkMembers.ts";
import { TimelockWait } from "./failureReport.ts";
import { withFolderLock } from "./folderLock.ts";
import { withMismatches } from "./mismatches.ts";
import { findLimitProblems, listTransactions, requireBalance } from "./provisionCosts.ts";
import { type ProvisionPlan, planProvision } from "./provisionPlan.ts";
import { formatClosing, formatProvisionPlan, provisionPlanToJson } from "./provisionReport.ts";
import { proveBackup, restoreBackup } from "./provisionRestore.ts";
import { withRecovery } from "./recovery.ts";
import { InterruptedRunError, sendPlan } from "./sendPlan.ts";

const callTimeoutMs = 30_000;
const verifyTimeoutMs = 60_000;

/** @param environment holds the provider's credentials, and the members' secrets */
export function provision(options: DeployOptions, environment = process.env): Promise<Result> {
  const rpc = createRetryingEndpoint(options.rpc, callTimeoutMs);
  return withFolderLock(options, () =>
    withRecovery(rpc, options, environment, (chosen) => planAndExecute(rpc, chosen, environment)),
  );
}

async function planAndExecute(
  rpc: Endpoint,
  options: DeployOptions,
  environment: NodeJS.ProcessEnv,
): Promise<Result> {
  const plan = await withMismatches(async (mismatches) => {
    const planned = await planProvision(rpc, options, environment, mismatches);
    await checkMembers(planned, mismatches);
    // Somebody who cannot pay yet still wants to see the plan.
    if (mismatches.isEmpty()) printPlan(planned);
    await mismatches.attempt(() => requireBalance(rpc, planned));
    mismatches.add(await findLimitProblems(planned));
    return planned;
  });
  const document = provisionPlanToJson(plan);
  if (options.dryRun) return { exitCode: exitCodes.success, document };
  const actions = [
    ...listTransactions(plan),
    ...plan.placements,
    ...plan.outdated,
    ...plan.imageChanges,
  ];
  if (actions.length > 0 && !options.yes && !(await confirm("Go on?"))) {
    return { exitCode: exitCodes.failure, document, text: "Nothing was done." };
  }
  try {
    return await execute(rpc, plan, document);
  } catch (error) {
    if (error instanceof UsageError || error instanceof InterruptedRunError) throw error;
    const orMove = plan.deployment.formerOsImages
      ? ", or give --move-to-os-image another image"
      : "";
    const advice = error instanceof HopelessError ? `; fix the cause first${orMove}` : "";
    throw new InterruptedRunError(`${describeError(error)}${advice}`, error);
  }
}

function printPlan(plan: ProvisionPlan): void {
  printLine(formatProvisionPlan(plan));
  for (const warning of plan.chain.warnings) printError(`warning: ${warning}`);
  if (plan.retired.length > 0) printError(`warning: ${describeRetired(plan.retired)}`);
}

async function execute(rpc: Endpoint, plan: ProvisionPlan, document: object): Promise<Result> {
  const { rollout, placements, outdated } = plan;
  const { dir, recovery } = plan.options;
  let { hosting } = plan.options;
  const save = async (change: Partial<Hosting>) => {
    hosting = { ...hosting, ...change };
    const saved = await readDeployment(dir);
    if (saved !== null) await writeDeployment(dir, { ...saved, hosting });
  };
  // Nothing is removed from the allowlists until all members have changed.
  const adding = { ...plan.options, prune: false, removeOsImage: [] };
  // The first call has saved the choices. Only the KMS needs finality, and it has all that it reads by then.
  const sendMore = (change: Partial<DeployOptions>) =>
    send(rpc, { ...adding, hosting, remove: [], wait: false, ...change });

  const restore = recovery && {
    rpc,
    plan,
    source: recovery.plan.source,
    verifyOptions: chooseVerifyOptions(plan),
  };
  let { remove } = plan.options;
  if (restore && plan.chain.declaresRecovery) {
    printLine("\nTrial of the backup");
    await send(rpc, { ...plan.options, recovery: { ...recovery, isPreparing: true } });
    remove = [];
    await updateNewcomers(plan);
    await proveBackup(restore, (members) => save({ members }));
  }

  printLine("\nContract");
  await storeSecrets(dir, plan.secrets);
  let waitLines = await send(rpc, { ...adding, hosting, remove });

  const newNames = plan.newcomers;
  if (newNames.length > 0) printLine("\nCVMs");
  if (!plan.chain.declaresRecovery) await updateNewcomers(plan);
  const newcomers = [];
  // One at a time, so that a file that does not boot costs only one CVM.
  for (const name of rollout.members) {
    const placement = placements.find(({ member }) => member === name);
    if (placement !== undefined)
      await createCvm(rollout, hosting.members, placement, (members) => save({ members }));
    if (newNames.includes(name))
      newcomers.push({ name, ...(await awaitWallet(rollout, hosting.members, name)) });
  }

  if (newcomers.length > 0) {
    printLine("\nAdmission");
    if (plan.chain.waitsForToken) await awaitRemovals(rpc, plan);
    const isAnyDevice = (await readDeployment(dir))?.devices === "any";
    waitLines = await sendMore({
      member: Object.fromEntries(newcomers.map(({ name, wallet }) => [name, wallet])),
      ...(isAnyDevice
        ? { anyDevice: false, device: await fetchDevices(rpc, plan, newcomers) }
        : {}),
    });
  }
  const imageChanges = new Map([...plan.imageChanges].filter(([name]) => !newNames.includes(name)));
  if (imageChanges.size > 0 || outdated.some(({ name }) => !newNames.includes(name))) {
    printLine("\nUpgrade");
    await awaitRemovals(rpc, plan);
    await updateMembers(rollout, hosting.members, imageChanges);
  }
  if (restore) {
    printLine("\nRestore");
    await restoreBackup(restore, hosting.members);
  }
  for (const name of rollout.members) await awaitHealth(rollout, hosting.members, name);
  for (const member of await listMembers(rollout, hosting.members))
    if (!member.isOutdated && !member.isRetired) await recordEnvironment(rollout, member);
  waitLines = (await removeFormerEntries(rpc, plan, hosting)) ?? waitLines;

  return await conclude(plan, { document, hosting, waitLines, save });
}

type Progress = {
  readonly document: object;
  readonly hosting: Hosting;
  readonly waitLines: readonly string[];
  readonly save: (change: Partial<Hosting>) => Promise<void>;
};

async function conclude(
  plan: ProvisionPlan,
  { document, hosting, waitLines, save }: Progress,
): Promise<Result> {
  const { rollout, deployment } = plan;
  const { dir, record, recovery } = plan.options;
  printLine("\nVerification");
  const report = await auditCluster(chooseVerifyOptions(plan), {
    record,
    kms: deployment.kms,
    osImage: [...deployment.osImages, ...(deployment.formerOsImages ?? [])],
  });
  printLine(formatReport(report));
  const verified = {
    ...document,
    cvms: hosting.members,
    later: waitLines,
    verification: reportToJson(report),
  };
  if (!isAccepted(report))
    return {
      exitCode: exitCodes.failure,
      document: { ...verified, error: "the cluster fails verification: do not use it" },
    };
  const password = readSecret(dir, fileNames.rootPassword);
  if (!hosting.hasServed && recovery === undefined)
    printLine(`\n${await tryFirstKey(plan, report, password)}`);
  await save({ hasServed: true });
  const unused = (await rollout.provider.listCvms(rollout.contract)).filter(({ id }) =>
    rollout.members.every((name) => hosting.members[name]?.cvm !== id),
  );
  await finishRecovery(dir);
  return {
    exitCode: exitCodes.success,
    document: verified,
    text: ["", formatClosing(plan, unused, password !== null), ...waitLines].join("\n"),
  };
}

/** These are not members yet, so the cluster does not notice their restarts. */
async function updateNewcomers({
  rollout,
  options,
  newcomers,
  imageChanges,
}: ProvisionPlan): Promise<void> {
  const placed = options.hosting.members;
  for (const member of await listMembers({ ...rollout, members: newcomers }, placed)) {
    const image = imageChanges.get(member.name);
    if (image !== undefined) await changeImage(rollout, placed, member, image);
    if (member.isOutdated) await updateMember(rollout, placed, member);
  }
}

/** A member that is being removed still has its token and counts for the quorum, so no other one may restart yet. */
async function awaitRemovals(rpc: Endpoint, { deployment }: ProvisionPlan): Promise<void> {
  await waitUntilSolved("the leader", async () => {
    const { members } = await membershipReader(rpc, deployment.contract).membership();
    const former = members.find(({ wallet }) => deployment.lost.some((lost) => lost === wallet));
    return former === undefined ? null : `it has not removed ${former.wallet} yet`;
  });
}

/** Call this once all members have changed. @returns the lines of `send`; null if there is nothing to remove */
async function removeFormerEntries(
  rpc: Endpoint,
  { options: { anyDevice: _, ...options }, chain, isPruning, formerImages }: ProvisionPlan,
  hosting: Hosting,
): Promise<readonly string[] | null> {
  if (chain.apps.keepsImages) await finishImageMove(options.dir);
  if (!isPruning && formerImages.length === 0) return null;
  printLine("\nRemoval from the allowlists");
  return await send(rpc, { ...options, hosting, remove: [], wait: false, prune: isPruning });
}

/**
 * @returns the lines about what a later run has to do, such as a pruning that waits for a timelock
 * @throws Error unless all other transactions are mined
 */
async function send(
  rpc: Endpoint,
  options: DeployOptions,
  hasSent = false,
): Promise<readonly string[]> {
  const plan = await planChain(rpc, options);
  const { refusals, problems } = plan;
  if (refusals.length > 0) throw new Error([...refusals, ...problems].join("\nerror: "));
  if (!hasSent && plan.steps.length === 0 && plan.operation === null)
    printLine("  No transactions are needed.");
  const outcome = await sendPlan(rpc, plan);
  if (outcome === "plan-again") return await send(rpc, { ...options, remove: [] }, true);
  for (const line of splitStepsBySender(plan.voter, plan.steps).proposal) printLine(line);
  if (problems.length > 0) throw new Error(problems.join("\nerror: "));
  if (outcome.isDone) return plan.later;
  const waitLines = formatWait(plan);
  if (waitLines.length === 0) throw new Error("the contract is not ready, as the lines above say");
  if (options.prune || options.removeOsImage?.length) return waitLines;
  printLine(waitLines.join("\n"));
  throw new TimelockWait("the contract's changes wait for its timelock");
}

/** From quotes that nobody has verified yet. A wrong device would keep its member from joining, and fail `verify`. */
async function fetchDevices(
  rpc: Endpoint,
  { deployment, options }: ProvisionPlan,
  members: readonly { readonly name: string; readonly url: string }[],
): Promise<readonly Bytes32[]> {
  const issuers = await readAllowedIssuers(rpc, deployment.contract);
  const devices: Bytes32[] = [];
  for (const { name, url } of members) {
    await waitUntilSolved(name, async () => {
      const { measurements } = await fetchAttestation({ endpoint: url }, issuers);
      if ("unknown" in measurements) {
        const state = await fetchMemberState(url);
        requireStart(options, { member: { name, isOutdated: false }, state });
        return state.problem ?? measurements.unknown;
      }
      devices.push(measurements.deviceId);
      return null;
    });
  }
  const crowded = devices.find((device) =>
    isCrowded(devices.filter((one) => one === device).length, members.length),
  );
  if (crowded === undefined || options.shareMachines === true) return [...new Set(devices)];
  throw new UsageError(
    `several of your hosts are the same device, ${crowded}, and the cluster would stop with it: ` +
      "pass --share-machines, or delete the CVMs and use other hosts with another --dir",
  );
}

function chooseVerifyOptions({
  options: { rpc, root },
  deployment,
  rollout,
  retired,
}: ProvisionPlan): VerifyOptions {
  const hashes = new Set([rollout.composeHash, ...retired.map(({ cvm }) => cvm.composeHash)]);
  const { root: _, ...defaults } = localVerifyOptions();
  return {
    ...defaults,
    ...(root === undefined ? {} : { root }),
    target: deployment.contract,
    rpc: [rpc],
    composeHash: [...hashes].map((hash) => hash.slice(2)),
    timeoutMs: verifyTimeoutMs,
  };
}

/** @returns what happened */
async function tryFirstKey(
  { deployment }: ProvisionPlan,
  { verdict }: Report,
  password: string | null,
): Promise<string> {
  const { ALLOW_RESTORE } = deployment.values;
  if (ALLOW_RESTORE === "on") return "No key is written, because a restore needs an empty store.";
  const { endpoint = "", pin = null } = verdict.members[0] ?? {};
  const isWritten =
    password !== null && pin !== null && (await writeFirstKey({ endpoint, pin }, password));
  return isWritten
    ? `Root has written the key ${firstKey.key}.`
    : `No key is written, because ${fileNames.rootPassword} does not hold root's password.`;
}
