/** Saves a deployment, sends the steps of its plan, and waits until they are final. */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { type Address, type Bytes32, writeDeployment } from "../../deploymentState/deployment.ts";
import { writeFiles } from "../../deploymentState/files.ts";
import { hasPhalaKms } from "../../deploymentState/hosts.ts";
import type { Membership } from "../../deploymentState/membership.ts";
import { describeError } from "../../lib/failure.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import { recordPublished } from "../publishedHashes.ts";
import { keepFormerDeployment } from "../recovery/recoveryFolder.ts";
import { type App, awaitFinality, readKmsView, toApp } from "../transactions/finality.ts";
import { sendSteps } from "../transactions/sendSteps.ts";
import type { TimelockOperation } from "../transactions/timelockSteps.ts";
import { findTimelockWait, type TimelockWait } from "../transactions/timelockWait.ts";
import { splitStepsBySender } from "../transactions/votes.ts";
import { finishImageMove } from "./apps.ts";
import { needsFinality } from "./chainPhase.ts";
import type { ChainPlan } from "./chainPlan.ts";
import type { Step } from "./planTypes.ts";
import { readChain } from "./readChain.ts";
import { finishDeviceRequests } from "./removedDevices.ts";

export type Outcome = {
  /** The steps that another account has to send. */
  readonly left: readonly Step[];
  /** Whether the CVMs can rely on the contract now. */
  readonly isDone: boolean;
  /** false if the wait for finality has failed. */
  readonly isFinal: boolean;
  readonly wait: TimelockWait | null;
  readonly membership: Membership;
};

/** A run has stopped half way, and the same command goes on from there. */
export class InterruptedRunError extends Error {
  override readonly name = "InterruptedRunError";
  readonly code = "deploy.interrupted";

  constructor(reason: string, cause: unknown) {
    super(`${reason}; run the same command to go on; it creates and pays for nothing twice`, {
      cause,
    });
  }
}

/**
 * The caller holds the lock of the folder, and has checked that the plan has no refusals.
 *
 * @returns "plan-again" if the timelock has executed its operation, or a recovery was declared. That may allow further
 * steps, such as lending a new token.
 */
export async function sendPlan(plan: ChainPlan): Promise<Outcome | "plan-again"> {
  const { run, phase, deployment, desiredState, steps, signer, operation, owner } = plan;
  const { rpc, options } = run;
  const { dir } = options;
  const { contract } = deployment;
  await keepFormerDeployment(dir, deployment);
  await recordPublished(dir, plan.previousDeployment?.values ?? {}, options.secrets ?? {});
  // Save the deployment before anything is sent, so that a run after an interruption finds the same contract.
  await writeDeployment(dir, deployment);
  run.hasSaved = true;
  await writeFiles(dir, deployment, plan.appCompose, plan.previousDeployment, options.secrets);
  const app = toApp(deployment, contract, desiredState.composeHashes);
  // The blocks of a development chain become final only if somebody mines more.
  const waitsForFinality =
    needsFinality(phase) &&
    (options.wait ?? (hasPhalaKms(deployment.chainId) && options.unlocked === undefined));
  const viewBefore = waitsForFinality ? await readKmsView(rpc, app, "latest") : null;
  const { governanceSteps, otherSteps } = splitStepsBySender(plan.voter, steps);
  // With a provider, the user has seen one plan for the whole run, whose steps have no numbers.
  const numbered = phase.name === "by-hand" ? steps : [];
  const left = [
    ...(await sendSteps(rpc, otherSteps, { signer, log: printLine, plan: numbered })),
    ...governanceSteps,
  ];
  const isDeployed = plan.isDeployed || signer !== null;
  // Drop the creation arguments. The contract must not be created again, even if an RPC endpoint later fails to show
  // it.
  if (isDeployed) await writeDeployment(dir, { ...deployment, creation: undefined });
  const isDeclaration = plan.declaresRecovery && phase.name !== "trial";
  const unblocks = operation === null ? isDeclaration : operation.state === "ready";
  if (unblocks && left.length === 0) return "plan-again";
  try {
    const isDelayed = operation !== null && !isDone(left, operation, owner);
    const isFinal = !waitsForFinality || (await waitUntilFinal(rpc, app, viewBefore, isDelayed));
    const { membership } = await readChain(rpc, desiredState, { isDeployed, owner });
    await finishDeviceRequests(dir, membership);
    if (isDeployed && endsImageMove(plan, membership)) await finishImageMove(dir);
    const wait = await findTimelockWait(rpc, operation, left, plan.lender);
    return { left, isDone: isDone(left, operation, owner) && isFinal, isFinal, wait, membership };
  } catch (error) {
    const mined = `${steps.length - left.length} transactions for ${contract} were mined`;
    throw new InterruptedRunError(`${mined} before this error: ${describeError(error)}`, error);
  }
}

export function waitsOnlyForVote(
  { voter, problems }: ChainPlan,
  { left, isFinal }: Outcome,
): boolean {
  const { otherSteps } = splitStepsBySender(voter, left);
  return left.length > 0 && otherSteps.length === 0 && problems.length === 0 && isFinal;
}

/** By hand, `--prune` says that the members have moved. A run with a provider sees that itself. */
function endsImageMove(
  { desiredState, deployment, apps }: ChainPlan,
  allowed: Membership,
): boolean {
  const { osImages, formerOsImages = [], hosting } = deployment;
  const isAllowed = (hash: Bytes32) => allowed.osImages.includes(hash);
  if (!formerOsImages.some(isAllowed)) return true;
  return (
    desiredState.prune && apps.keepsImages && hosting === undefined && osImages.every(isAllowed)
  );
}

/** A timelock that has yet to accept the contract holds nothing up, because the present owner can still act. */
function isDone(
  remaining: readonly Step[],
  operation: TimelockOperation | null,
  owner: Address,
): boolean {
  if (operation === null || operation.state === "ready") return remaining.length === 0;
  return operation.address !== owner && remaining.every(({ to }) => to === operation.address);
}

/**
 * Waits until this run's changes are final. It also waits for earlier changes, unless the endpoint shows that they are
 * final already, or a timelock delays the run: the multisig's call is printed last, and must not wait for them.
 */
async function waitUntilFinal(
  rpc: Endpoint,
  app: App,
  viewBefore: string | null,
  isDelayed: boolean,
): Promise<boolean> {
  const view = await readKmsView(rpc, app, "latest");
  if (view === viewBefore) {
    if (isDelayed) return true;
    const finalizedView = await readKmsView(rpc, app, "finalized").catch((error: unknown) => {
      printLine(
        `${rpc.name} cannot report whether earlier changes are final: ${describeError(error)}`,
      );
    });
    if (finalizedView === view) return true;
  }
  printLine(
    "All transactions are sent. Waiting for finality, before which the KMS gives no keys. It is safe to press Ctrl-C.",
  );
  const problem = await awaitFinality(rpc, app, { log: printLine });
  if (problem !== null) printError(`error: ${problem}; run \`doctor --wait\` to keep waiting`);
  return problem === null;
}
