/**
 * `deploy --phala` and `deploy --vmm`: from a release to a verified cluster. It shows one plan, and then goes through the
 * phases of `execute`. All transactions are those of the step-by-step `deploy`.
 */

import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import { checkMembers } from "../checks/checkMembers.ts";
import { withMismatches } from "../checks/mismatches.ts";
import { BootError } from "../cvms/awaitMember.ts";
import { newDeviceAdvice } from "../cvms/changedDevices.ts";
import { LossError } from "../cvms/lostMembers.ts";
import { HopelessError } from "../cvms/wait.ts";
import { withFolderLock } from "../folderLock.ts";
import type { ProvisionOptions } from "../options.ts";
import { InterruptedRunError } from "../plan/sendPlan.ts";
import { withRecovery } from "../recovery/recovery.ts";
import type { Recorder } from "../report/recorder.ts";
import { createRun, type Run } from "../run.ts";
import { confirm } from "../transactions/confirm.ts";
import { withTimelockWait, withVoteWait } from "../transactions/timelockWait.ts";
import { findLimitProblems, listTransactions, requireBalance } from "./provisionCosts.ts";
import { planAroundDelay } from "./provisionDelay.ts";
import { findRemovalWarning, withPermitAdvice } from "./provisionLoss.ts";
import {
  admitEarly,
  admitNewcomers,
  awaitService,
  bootNewcomers,
  prepareContract,
  removeFormerEntries,
  repairEarly,
  tryBackup,
  upgradeMembers,
} from "./provisionPhases.ts";
import { type ProvisionPlan, planProvision } from "./provisionPlan.ts";
import { type Progress, VoteNeeded } from "./provisionProgress.ts";
import { listPlanWarnings } from "./provisionReadiness.ts";
import { formatProvisionPlan, provisionPlanToJson } from "./provisionReport.ts";
import { restoreBackup } from "./provisionRestore.ts";
import { verifyCluster } from "./provisionVerify.ts";

/** @param environment holds the provider's credentials, and the members' secrets */
export function provision(
  options: ProvisionOptions,
  environment = process.env,
  recorder?: Recorder,
): Promise<Result> {
  return withFolderLock(options, async () =>
    withRecovery(await createRun(options, environment, recorder), planAndExecute),
  );
}

/** Each phase does only what is still missing, so a run that was stopped goes on where it was. */
async function execute(plan: ProvisionPlan): Promise<Result> {
  const progress: Progress = { plan, choices: plan.choices, chain: plan.chain, wait: null };
  await tryBackup(progress);
  const outcome = await prepareContract(progress);
  const canAdmit = await repairEarly(progress, outcome);
  if (outcome === "delayed") {
    if (canAdmit) await admitEarly(progress);
    return stopForTimelock(progress);
  }
  const newcomers = await bootNewcomers(progress);
  if ((await admitNewcomers(progress, newcomers)) === "delayed") return stopForTimelock(progress);
  await upgradeMembers(progress);
  await restoreBackup(progress);
  await awaitService(progress);
  const result = await verifyCluster(progress, await removeFormerEntries(progress));
  const hasFailed = result.exitCode !== exitCodes.success;
  if (hasFailed && plan.rollout.wayBack) printError(`warning: ${plan.rollout.wayBack}`);
  return withTimelockWait(result, progress.wait, { hasFailed });
}

async function planAndExecute(run: Run): Promise<Result> {
  const { rpc, options } = run;
  const plan = await withMismatches(async (mismatches) => {
    const planned = await planAroundDelay(await planProvision(run, mismatches));
    await checkMembers(planned, mismatches);
    // Somebody who cannot pay yet still wants to see the plan.
    if (mismatches.isEmpty()) await printPlan(planned);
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
    return await execute(plan);
  } catch (error) {
    if (error instanceof VoteNeeded)
      return withVoteWait(toUnfinished(error.message), error.proposal);
    if (error instanceof LossError) throw await withPermitAdvice(error, plan);
    // These say themselves how to go on.
    if (error instanceof UsageError || error instanceof InterruptedRunError) throw error;
    const orMove = plan.deployment.formerOsImages
      ? ", or give --move-to-os-image another image"
      : "";
    const fix = error instanceof HopelessError ? `fix the cause first${orMove}` : null;
    const { wayBack } = plan.rollout;
    const advice = wayBack ? `${wayBack}; otherwise ${fix ?? "fix the cause first"}` : fix;
    const hint = error instanceof BootError && options.vmm ? newDeviceAdvice : null;
    throw new InterruptedRunError(
      [describeError(error), hint, advice].filter(Boolean).join("; "),
      error,
    );
  }
}

async function printPlan(plan: ProvisionPlan): Promise<void> {
  printLine(formatProvisionPlan(plan));
  for (const warning of listPlanWarnings(plan)) printError(`warning: ${warning}`);
  if (plan.rollout.loss) printError(`warning: ${plan.rollout.loss.advice}`);
  for (const text of plan.retirements) printError(`warning: ${text}`);
  const removalWarning = await findRemovalWarning(plan);
  if (removalWarning !== null) printError(`warning: ${removalWarning}`);
}

function stopForTimelock({ wait }: Progress): Result {
  return withTimelockWait(toUnfinished("the contract's changes wait for its timelock"), wait);
}

/** Only `--json` shows the `error`, which scripts have read since 0.5.0. */
function toUnfinished(reason: string): Result {
  const { message } = new InterruptedRunError(reason, null);
  return { exitCode: exitCodes.failure, document: { error: message } };
}
