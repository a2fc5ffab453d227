import { Violation } from "../oracle/violation.ts";
import { nowMs, sleep } from "./system/scheduler.ts";

/** The time for the cluster to recover once everything is repaired. */
const recoveryMsMax = 60_000;

/** @param findProblem returns null once there is none */
export async function requireEventually(
  invariant: string,
  findProblem: () => Promise<string | null>,
): Promise<void> {
  for (const endMs = nowMs() + recoveryMsMax; ; await sleep(200)) {
    const problem = await findProblem();
    if (problem === null) return;
    if (nowMs() > endMs) throw new Violation(invariant, problem);
  }
}
