/** `carry --wait`: does everything that is left to do for a proposal, each step at its time. */
import { setTimeout as delay } from "node:timers/promises";
import { exitCodes, type Result } from "../../lib/command.ts";
import { mention } from "../../lib/terminal.ts";
import type { Step } from "../deploy/planTypes.ts";
import { type Governed, lengthText } from "./ask.ts";
import type { Phase } from "./phases.ts";
import { phaseOf } from "./proposals.ts";
import { carrying, readyIn, voteTimes } from "./votes.ts";

type Ways = {
  /** For a development chain, which has no later time until a block is requested. */
  readonly mine: () => Promise<void>;
  /** @param isAgreed whether the user has agreed to an earlier step */
  readonly send: (step: Step, isAgreed: boolean) => Promise<Result>;
};

/** Endpoints count calls, and a vote may last days: so much of the remaining time passes between two looks. */
const shareOfRest = 0.1;
const pauseSeconds = { least: 1, most: 60 } as const;
/** A chain's clock may be behind this one. */
const lateSecondsMax = 300;

/** @throws Error if the vote did not carry the proposal */
export async function carryThrough(id: bigint, at: Governed, ways: Ways): Promise<Result> {
  const document = { id: String(id) };
  for (let isAgreed = false; ; isAgreed = true) {
    const phase = await untilDue(id, at, ways.mine);
    if (phase === "executed") return { exitCode: exitCodes.done, document, text: "It is done." };
    const result = await ways.send(await carrying(document.id, at), isAgreed);
    if (result.exitCode !== exitCodes.done) return result;
  }
}

/** @returns the phase in which there is something to do, or in which nothing is left to do */
async function untilDue(id: bigint, at: Governed, mine: Ways["mine"]): Promise<Phase> {
  let [awaited, untilMs] = ["", 0];
  for (;;) {
    await mine();
    const phase = await phaseOf(id, at);
    const left = await secondsLeft(id, phase, at);
    if (left <= 0) return phase;
    const what = phase === "queued" ? "its delay" : "the end of its vote";
    if (what !== awaited) {
      mention(`Waiting for ${what}, in ${lengthText(left)}.`);
      [awaited, untilMs] = [what, performance.now() + (left + lateSecondsMax) * 1_000];
    }
    if (performance.now() > untilMs) throw new Error(`${what} is overdue: the chain's time stands`);
    const { least, most } = pauseSeconds;
    await delay(Math.min(most, Math.max(least, left * shareOfRest)) * 1_000);
  }
}

async function secondsLeft(id: bigint, phase: Phase, at: Governed): Promise<number> {
  if (phase === "queued") return await readyIn(id, at);
  if (phase !== "not open yet" && phase !== "open") return 0;
  // The last second belongs to the vote.
  return Math.max(0, (await voteTimes(id, at)).endsIn) + 1;
}
