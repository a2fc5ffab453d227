/** Waits for a provider or a member, and shows what it waits for. */
import { setTimeout as pause } from "node:timers/promises";
import { describeError } from "../../lib/failure.ts";
import { withProgress } from "../../lib/progress.ts";
import { printError, printLine } from "../../lib/terminal.ts";

/** Waiting any longer would not help. */
export class HopelessError extends Error {
  override readonly name = "HopelessError";
}

type AdvisedWait = {
  readonly subject: string;
  /** What to do after the timeout, if that is known. */
  readonly advise: () => string | null | Promise<string | null>;
  /** Advice that cannot wait for the timeout. It follows each report. */
  readonly findWarning?: () => Promise<string | null>;
};

/** A first boot downloads the node's image. */
const defaultTimeoutMs = 20 * 60_000;
const pollMs = { first: 250, max: 5_000 };
const reportEveryMs = 15_000;

/**
 * Polls until `findProblem` returns null. Its errors count as problems, because providers and gateways fail now and then.
 *
 * @throws HopelessError from `findProblem`; Error after the timeout
 */
export function waitUntilSolved(
  awaited: string | AdvisedWait,
  findProblem: () => Promise<string | null>,
  timeoutMs = defaultTimeoutMs,
): Promise<void> {
  const wait = typeof awaited === "string" ? { subject: awaited, advise: () => null } : awaited;
  return withProgress(`Waiting for ${wait.subject}`, poll(wait, findProblem, timeoutMs));
}

async function poll(
  { subject, advise, findWarning }: AdvisedWait,
  findProblem: () => Promise<string | null>,
  timeoutMs: number,
): Promise<void> {
  const startMs = performance.now();
  let reportedMs = startMs;
  for (;;) {
    const problem = await findProblem().catch((error: unknown) => {
      if (error instanceof HopelessError) throw error;
      return describeError(error);
    });
    if (problem === null) return;
    const nowMs = performance.now();
    if (nowMs - startMs >= timeoutMs) {
      const details = [problem, await advise()].filter(Boolean).join("; ");
      throw new Error(`${subject} is not ready after ${timeoutMs / 60_000} minutes: ${details}`);
    }
    if (nowMs - reportedMs >= reportEveryMs) {
      printLine(
        `  waiting for ${subject}, for ${Math.round((nowMs - startMs) / 1_000)} s: ${problem}`,
      );
      const warning = await findWarning?.().catch(() => null);
      if (warning) printError(`warning: ${warning}`);
      reportedMs = nowMs;
    }
    await pause(Math.min(Math.max(pollMs.first, (nowMs - startMs) / 10), pollMs.max));
  }
}
