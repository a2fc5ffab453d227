/** Wraps a job that another process runs, and that can neither be paused nor report progress. */
import { describeError } from "../../lib/failure.ts";
import type { Program, ProgramExit, Task } from "../../optional/jobs/worker/program.ts";

/** NATS does not report when a worker dies, so a job fails if there is no result within this time. */
const resultMsMax = 3_600_000;

/** @param run the job fails with the message of any error that it throws */
export function remoteProgram(
  run: (task: Task, signal: AbortSignal) => Promise<ProgramExit>,
): Program {
  async function runWithoutSecrets(task: Task, signal: AbortSignal): Promise<ProgramExit> {
    if (Object.keys(task.env).length > 0)
      throw new Error("secret variables are not sent over NATS");
    return run(task, signal);
  }

  return {
    async start(task) {
      const stopController = new AbortController();
      const signal = AbortSignal.any([stopController.signal, AbortSignal.timeout(resultMsMax)]);
      const toFailure = (error: unknown) => ({ exitCode: 1, output: describeError(error) });
      return {
        ended: runWithoutSecrets(task, signal).catch(toFailure),
        progress: () => undefined,
        pause: async () => undefined,
        stop: async () => stopController.abort(),
      };
    },
  };
}
