/** Runs the core without one rule, each time in a separate process. */
import { createProcessRunner } from "../workers/processRunner.ts";
import type { AttemptTask, Finding } from "./attempt.ts";

/** @throws Error with the process's output if the rule cannot be switched off */
export type Attempt = (task: AttemptTask) => Promise<Finding>;

export function createAttempt(): Attempt {
  const run = createProcessRunner<Finding>(new URL("attempt.ts", import.meta.url));
  return (task) => run(JSON.stringify(task));
}
