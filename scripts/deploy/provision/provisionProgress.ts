/** What the phases of a run with a provider share: their state, and how they send transactions. */

import { type Hosting, readDeployment, writeDeployment } from "../../deploymentState/deployment.ts";
import { printLine } from "../../lib/terminal.ts";
import type { Choices, SendingPhase } from "../plan/chainPhase.ts";
import { type ChainPlan, planChain } from "../plan/chainPlan.ts";
import { sendPlan, waitsOnlyForVote } from "../plan/sendPlan.ts";
import { formatMultisigCall, type TimelockWait } from "../transactions/timelockWait.ts";
import { splitStepsBySender } from "../transactions/votes.ts";
import type { ProvisionPlan } from "./provisionPlan.ts";

export type Progress = {
  readonly plan: ProvisionPlan;
  /** The plan's choices, and the CVMs, wallets and devices that the phases have learned since. */
  choices: Choices;
  /** The last plan of transactions. It has what a later run must do. */
  chain: ChainPlan;
  /** The operation of that plan that a timelock delays. */
  wait: TimelockWait | null;
};

const notReady = "the contract is not ready, as the lines above say";

/** Ends the run in any phase, although nothing has gone wrong. */
export class VoteNeeded extends Error {
  readonly proposal: readonly string[];

  constructor(proposal: readonly string[]) {
    super(notReady);
    this.proposal = proposal;
  }
}

export async function saveHosting(progress: Progress, change: Partial<Hosting>): Promise<void> {
  const { dir } = progress.plan.run.options;
  const hosting = { ...progress.choices.hosting, ...change };
  progress.choices = { ...progress.choices, hosting };
  const saved = await readDeployment(dir);
  if (saved !== null) await writeDeployment(dir, { ...saved, hosting });
}

/**
 * @returns "delayed" if some wait for the owner's timelock
 * @throws VoteNeeded; Error unless all others are mined
 */
export async function sendTransactions(
  progress: Progress,
  phase: SendingPhase,
): Promise<"mined" | "delayed"> {
  const { run, chain: confirmed } = progress.plan;
  const budget = { priceMax: confirmed.price, funds: confirmed.desiredState.funds };
  for (let round = 1; ; round += 1) {
    const plan = await planChain(run, { ...phase, choices: progress.choices, budget });
    const { refusals, problems } = plan;
    if (refusals.length > 0) throw new Error([...refusals, ...problems].join("\nerror: "));
    if (round === 1 && plan.steps.length === 0 && plan.operation === null)
      printLine("  No transactions are needed.");
    const outcome = await sendPlan(plan);
    if (outcome === "plan-again") continue;
    progress.chain = plan;
    progress.wait = outcome.wait;
    const { proposal } = splitStepsBySender(plan.voter, plan.steps);
    if (waitsOnlyForVote(plan, outcome)) throw new VoteNeeded(proposal);
    for (const line of proposal) printLine(line);
    if (problems.length > 0) {
      // The delay can pass while the operator solves them.
      for (const line of formatMultisigCall(outcome.wait)) printLine(line);
      throw new Error(problems.join("\nerror: "));
    }
    if (outcome.isDone) return "mined";
    if (outcome.wait !== null) return "delayed";
    throw new Error(notReady);
  }
}
