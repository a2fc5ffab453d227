/** Sends transactions after the user has agreed to them. */

import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { fetchDataFee } from "../../../node/src/chain/wallet/dataFee.ts";
import type { Bytes32 } from "../../deploymentState/deployment.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import type { Step } from "../plan/planTypes.ts";
import { confirm } from "./confirm.ts";
import { addDataFees, adjustGas, readStateCosts } from "./gas.ts";
import { formatPlan, stepsToJson } from "./report.ts";
import { filterSendable, type SendStepsOptions, sendSteps } from "./sendSteps.ts";
import {
  type Goal,
  nothingToReview,
  type PendingReview,
  reviewPending,
} from "./timelockConflicts.ts";
import { routeThroughTimelock } from "./timelockSteps.ts";
import { findTimelockWait, withTimelockWait } from "./timelockWait.ts";

export type SendOptions = Pick<SendStepsOptions, "signer"> & {
  /** The maximum gas price to bid, in wei per gas. */
  readonly price: bigint;
  /** Whether to send without asking. */
  readonly yes: boolean;
};

/**
 * @param goal for a call of the contract's owner. If a pending operation would undo it, the command fails. The steps are
 * still sent, so that a revocation does not wait for a cancellation.
 * @returns the result, with `about` in its document
 * @throws Error naming the step that was refused
 */
export async function confirmAndSend(
  rpc: Endpoint,
  plannedSteps: readonly Step[],
  { signer, price, yes }: SendOptions,
  about: object,
  goal?: Goal,
): Promise<Result> {
  const { operation, ...routed } = await routeThroughTimelock(
    rpc,
    plannedSteps,
    signer?.address ?? null,
  );
  const adjusted = adjustGas(routed.steps, await readStateCosts(rpc));
  const steps = addDataFees(adjusted, await fetchDataFee(rpc));
  const { pendingOperations, conflicts } =
    goal === undefined ? nothingToReview : await printPending(rpc, goal, operation?.id);
  const document = {
    ...about,
    missing: stepsToJson(steps, price),
    ...(operation && { timelock: operation }),
    ...(pendingOperations && { pendingOperations, conflicts }),
  };
  if (steps.length > 0 || (operation === null && conflicts.length === 0))
    printLine(formatPlan(steps, price, "To be sent"));
  const sendableSteps = filterSendable(steps, signer);
  if (signer !== null && operation === null && steps.length > 0 && sendableSteps.length === 0)
    printLine(`The signer, ${signer.address}, is not the account that may send this.`);
  if (
    sendableSteps.length > 0 &&
    !yes &&
    !(await confirm(`Send ${sendableSteps.length} of these?`))
  ) {
    return { exitCode: exitCodes.failure, document, text: "Nothing was sent." };
  }
  const unsentSteps = await sendSteps(rpc, steps, { signer, log: printLine });
  const wait = await findTimelockWait(rpc, operation, unsentSteps);
  const hasFailed = conflicts.length > 0;
  const isDone = unsentSteps.length === 0 && wait === null && !hasFailed;
  const result = {
    exitCode: isDone ? exitCodes.success : exitCodes.failure,
    document,
    ...(hasFailed && { text: "A pending operation can undo this until it is cancelled." }),
  };
  return withTimelockWait(result, wait, { hasFailed });
}

/** Prints the result of `reviewPending`, and returns it. */
export async function printPending(
  rpc: Endpoint,
  goal: Goal,
  ownId?: Bytes32,
): Promise<PendingReview> {
  const review = await reviewPending(rpc, goal, ownId);
  for (const warning of review.warnings) printError(`warning: ${warning}`);
  for (const conflict of review.conflicts) printError(`error: ${conflict}`);
  return review;
}
