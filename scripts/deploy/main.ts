/** Sends the transactions that a deployment on dstack still needs, and prints the operator's next steps. */

import { exitCodes, type Result } from "../lib/command.ts";
import { printError, printLine } from "../lib/terminal.ts";
import { findMissingPin } from "./checks/missingProtections.ts";
import { parseDeployOptions } from "./cli.ts";
import { checkRollingUpgrade } from "./cvms/oldMembers.ts";
import { withFolderLock } from "./folderLock.ts";
import type { DeployOptions } from "./options.ts";
import { writePage } from "./page.ts";
import { findAppEffects, formatAppEffects } from "./plan/appsReport.ts";
import { type ChainPlan, listLaterSteps, planChain } from "./plan/chainPlan.ts";
import { sendPlan, waitsOnlyForVote } from "./plan/sendPlan.ts";
import { withRecovery } from "./recovery/recovery.ts";
import { finishRecovery } from "./recovery/recoveryFolder.ts";
import { formatRestoreHint, recoveryToJson } from "./recovery/recoveryReport.ts";
import { rehearseTransactions } from "./rehearse.ts";
import { describeAppAnchors, estimateDeploymentCalls, formatMonthlyCalls } from "./rpcCalls.ts";
import { createRun, type Run } from "./run.ts";
import { confirm } from "./transactions/confirm.ts";
import {
  formatEther,
  formatNextSteps,
  formatPlan,
  membersToJson,
  stepsToJson,
  totalCost,
} from "./transactions/report.ts";
import { filterSendable } from "./transactions/sendSteps.ts";
import { withTimelockWait, withVoteWait } from "./transactions/timelockWait.ts";
import { splitStepsBySender } from "./transactions/votes.ts";

const addressText =
  "The contract's address, and the compose hash derived from it, become fixed after a run without --dry-run.";

/** Deals only with the chain, also in a rehearsal. The machines of a rehearsal are in `local/rehearsal/`. */
export async function main(args: readonly string[]): Promise<Result> {
  const options = parseDeployOptions(args);
  return await (options.rehearse
    ? rehearseTransactions(options, deployWithLock)
    : deployWithLock(options));
}

/** @param isQuiet leaves out the warnings, for a caller that has shown them already */
export function deployWithLock(options: DeployOptions, isQuiet = false): Promise<Result> {
  return withFolderLock(options, async () =>
    withRecovery(await createRun(options), (run) => planAndSend(run, isQuiet)),
  );
}

async function planAndSend(run: Run, isQuiet: boolean): Promise<Result> {
  const { options, recovery } = run;
  const plan = await planByHand(run);
  const { deployment, steps, price, refusals, problems, later, voter } = plan;
  const document = planToJson(plan);
  for (const problem of [...refusals, ...problems]) printError(`error: ${problem}`);
  if (refusals.length > 0) {
    const text = "Nothing is sent until these errors are fixed.";
    return { exitCode: exitCodes.failure, document, text };
  }
  if (!isQuiet) for (const warning of plan.warnings) printError(`warning: ${warning}`);
  if (deployment.devices === "any" && options.device.length > 0) {
    printLine(
      "--device has no effect while any device is allowed. Add --no-any-device to allow only the listed devices.",
    );
  }
  const exitCode = problems.length === 0 ? exitCodes.success : exitCodes.failure;
  const { proposal } = splitStepsBySender(voter, steps);
  const calls = [
    `RPC calls: ${formatMonthlyCalls(estimateDeploymentCalls(deployment))}.`,
    ...describeAppAnchors(deployment.values).map((text) => `Anchored calls: ${text}.`),
  ];
  const transactions =
    steps.length === 0 && plan.operation !== null
      ? "Nothing can be sent yet."
      : [formatPlan(steps, price), ...(steps.length === 0 ? [] : calls)].join("\n");
  const appLines = isQuiet ? [] : formatAppEffects(findAppEffects(plan));
  const summary = [transactions, ...appLines].join("\n");
  if (options.dryRun) {
    const extraLines = deployment.creation === undefined ? proposal : [addressText];
    return {
      exitCode,
      document,
      text: [summary, ...listLaterSteps(plan), ...extraLines].join("\n"),
    };
  }
  printLine(summary);
  if (!(await confirmSteps(plan)))
    return { exitCode: exitCodes.failure, document, text: "Nothing was sent." };

  const outcome = await sendPlan(plan);
  if (outcome === "plan-again") return await planAndSend(run, true);
  const { left, isDone, isFinal, wait, membership } = outcome;
  const isRecovering = deployment.recovery?.unfinished !== undefined && !plan.declaresRecovery;
  // With a provider, the recovery ends only after its restore.
  if (isRecovering && membership.mandate > 0 && deployment.hosting === undefined)
    await finishRecovery(options.dir);
  const restoreHint =
    isRecovering && recovery ? formatRestoreHint(options, recovery, deployment.contract) : [];
  const nextSteps = plan.declaresRecovery
    ? "Run this again once the owner has declared the recovery."
    : null;
  const state = { ...voter, dir: options.dir, deployment, unknown: plan.unknown, membership };
  const result = {
    exitCode: isDone ? exitCode : exitCodes.failure,
    document: { ...document, left: stepsToJson(left, price), members: membersToJson(state) },
    text: [
      nextSteps ?? formatNextSteps(state),
      ...(await writePage(options.dir, deployment)),
      ...restoreHint,
      ...(isDone ? plan.holderHint : []),
      ...later,
      ...proposal,
    ].join("\n"),
  };
  // The text ends with the proposal already.
  if (waitsOnlyForVote(plan, outcome)) return withVoteWait(result, []);
  return withTimelockWait(result, wait, { hasFailed: problems.length > 0 || !isFinal });
}

/** Once the contract allows a new file, the operator restarts the members with it. A recovery replaces them instead. */
async function planByHand(run: Run): Promise<ChainPlan> {
  const plan = await planChain(run, { name: "by-hand" });
  const isNewFile = !plan.allowed.composeHashes.includes(plan.appCompose.hash);
  if (!isNewFile || run.recovery !== undefined) return plan;
  const upgrade = { ...plan.deployment, appCompose: plan.appCompose.text };
  const refusals = plan.isDeployed ? await checkRollingUpgrade(run.rpc, upgrade) : [];
  return { ...plan, refusals: [...plan.refusals, ...findMissingPin(plan), ...refusals] };
}

async function confirmSteps({ steps, signer, price, run }: ChainPlan): Promise<boolean> {
  const sendable = filterSendable(steps, signer);
  if (sendable.length === 0 || run.options.yes) return true;
  const cost = formatEther(totalCost(sendable, price));
  return await confirm(`Send ${sendable.length} of these ${steps.length}, for at most ${cost}?`);
}

function planToJson(plan: ChainPlan): object {
  const { deployment, steps, price, refusals, problems, warnings, operation } = plan;
  const { receiptVerifier, jobBook } = deployment.contracts;
  return {
    contract: deployment.contract,
    ...(deployment.jobBook ? { receiptVerifier, jobBook } : {}),
    ...recoveryToJson(plan.run),
    missing: stepsToJson(steps, price),
    monthlyRpcCalls: estimateDeploymentCalls(deployment),
    apps: findAppEffects(plan),
    refusals,
    problems,
    warnings,
    later: listLaterSteps(plan),
    pendingOperations: plan.pendingOperations,
    ...(operation && { timelock: operation }),
  };
}
