/** `carry --wait`: waits for the vote, then queues and executes the proposal, each step when it is due. */
import { setTimeout as delay } from "node:timers/promises";
import { exitCodes, type Result } from "../../lib/command.ts";
import { printProgress } from "../../lib/terminal.ts";
import type { Step } from "../deploy/planTypes.ts";
import type { Phase } from "./phases.ts";
import { readPhase } from "./proposals.ts";
import { formatDuration, type GovernanceContext } from "./readView.ts";
import { planExecution, readSecondsUntilReady, readVoteTimes } from "./votes.ts";

type ExecuteOptions = {
  /** For a development chain, whose time advances only when a block is requested. */
  readonly mine: () => Promise<void>;
  /** @param isAgreed whether the user has agreed to an earlier step */
  readonly send: (step: Step, isAgreed: boolean) => Promise<Result>;
};

/**
 * Endpoints meter calls, and a vote may last days. So the pause between two polls is this share of the remaining time.
 */
const pollShare = 0.1;
const pauseSeconds = { least: 1, most: 60 } as const;
/** A chain's clock may be behind this one. */
const lateSecondsMax = 300;

/** @throws Error if the proposal did not pass */
export async function executeWhenDue(
  id: bigint,
  at: GovernanceContext,
  options: ExecuteOptions,
): Promise<Result> {
  const document = { id: String(id) };
  for (let isAgreed = false; ; isAgreed = true) {
    const phase = await waitUntilDue(id, at, options.mine);
    if (phase === "executed") return { exitCode: exitCodes.done, document, text: "It is done." };
    const result = await options.send(await planExecution(document.id, at), isAgreed);
    if (result.exitCode !== exitCodes.done) return result;
  }
}

/** @returns the phase in which there is something to do, or in which nothing is left to do */
async function waitUntilDue(
  id: bigint,
  at: GovernanceContext,
  mine: ExecuteOptions["mine"],
): Promise<Phase> {
  let [awaited, untilMs] = ["", 0];
  for (;;) {
    await mine();
    const phase = await readPhase(id, at);
    const left = await secondsLeft(id, phase, at);
    if (left <= 0) return phase;
    const what = phase === "queued" ? "its delay" : "the end of its vote";
    if (what !== awaited) {
      printProgress(`Waiting for ${what}, in ${formatDuration(left)}.`);
      [awaited, untilMs] = [what, performance.now() + (left + lateSecondsMax) * 1_000];
    }
    if (performance.now() > untilMs)
      throw new Error(`${what} is overdue: the chain's time is not advancing`);
    const { least, most } = pauseSeconds;
    await delay(Math.min(most, Math.max(least, left * pollShare)) * 1_000);
  }
}

async function secondsLeft(id: bigint, phase: Phase, at: GovernanceContext): Promise<number> {
  if (phase === "queued") return await readSecondsUntilReady(id, at);
  if (phase !== "not open yet" && phase !== "open") return 0;
  // The last second belongs to the vote.
  return Math.max(0, (await readVoteTimes(id, at)).endsIn) + 1;
}
