/** `carry --wait`: waits for the vote, then queues and executes the proposal, each step when it is due. */

import { setTimeout as delay } from "node:timers/promises";
import type { Step } from "../../deploy/plan/planTypes.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { formatDuration } from "../../lib/duration.ts";
import { setProgress } from "../../lib/progress.ts";
import type { Phase } from "./phases.ts";
import { readPhase } from "./proposals.ts";
import type { GovernanceContext } from "./readView.ts";
import { planExecution, readSecondsUntilReady, readVoteTimes } from "./votes.ts";

type ExecuteOptions = {
  /** For a development chain, whose time advances only when a block is requested. */
  readonly mine: () => Promise<void>;
  /** @param isConfirmed whether the user has agreed to an earlier step */
  readonly send: (step: Step, isConfirmed: boolean) => Promise<Result>;
};

/**
 * RPC endpoints meter calls, and a vote may last days. So the pause between two polls is this fraction of the remaining
 * time.
 */
const pollFraction = 0.1;
const pauseSeconds = { min: 1, max: 60 } as const;
/** How far the chain's clock may lag behind this machine's clock. */
const lateSecondsMax = 300;

/** @throws Error if the proposal did not pass */
export async function executeWhenDue(
  id: bigint,
  context: GovernanceContext,
  options: ExecuteOptions,
): Promise<Result> {
  const document = { id: String(id) };
  for (let isConfirmed = false; ; isConfirmed = true) {
    const phase = await waitUntilDue(id, context, options.mine);
    if (phase === "executed")
      return { exitCode: exitCodes.success, document, text: "The proposal has been executed." };
    const result = await options.send(await planExecution(document.id, context), isConfirmed);
    if (result.exitCode !== exitCodes.success) return result;
  }
}

/** @returns the proposal's phase, once it can be queued or executed, or has reached a final phase */
async function waitUntilDue(
  id: bigint,
  context: GovernanceContext,
  mine: ExecuteOptions["mine"],
): Promise<Phase> {
  let [awaitedMilestone, deadlineMs] = ["", 0];
  for (;;) {
    await mine();
    const phase = await readPhase(id, context);
    const remainingSeconds = await secondsLeft(id, phase, context);
    if (remainingSeconds <= 0) return phase;
    const milestone = phase === "queued" ? "its delay" : "the end of its vote";
    if (milestone !== awaitedMilestone) {
      setProgress(`Waiting ${formatDuration(remainingSeconds)} in all for ${milestone}`);
      [awaitedMilestone, deadlineMs] = [
        milestone,
        performance.now() + (remainingSeconds + lateSecondsMax) * 1_000,
      ];
    }
    if (performance.now() > deadlineMs)
      throw new Error(`${milestone} is overdue: the chain's time is not advancing`);
    const { min, max } = pauseSeconds;
    await delay(Math.min(max, Math.max(min, remainingSeconds * pollFraction)) * 1_000);
  }
}

async function secondsLeft(id: bigint, phase: Phase, context: GovernanceContext): Promise<number> {
  if (phase === "queued") return await readSecondsUntilReady(id, context);
  if (phase !== "not open yet" && phase !== "open") return 0;
  // Add one second, because votes are still accepted during the deadline's second.
  return Math.max(0, (await readVoteTimes(id, context)).endsIn) + 1;
}
