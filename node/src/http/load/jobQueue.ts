/**
 * Runs jobs that take milliseconds and that unauthenticated clients can cause. However many jobs there are, together
 * they get one time slice per turn of the event loop, like other long-running work for clients.
 */
import { overloaded } from "../../runtime/calls/calls.ts";
import { clientWork } from "../../runtime/lib/clientWork.ts";
import type { Steps } from "../../store/steps.ts";

/** Rejects with CallError overloaded if too many jobs wait already; what `work` throws */
export type JobQueue = {
  <Result>(work: () => Result): Promise<Result>;
  /** For a job that may take longer than a slice. */
  inSteps<Result>(steps: Steps<Result>): Promise<Result>;
};

export function createJobQueue(waitingMax: number): JobQueue {
  const waiting: Steps<void>[] = [];

  function* runJobsInOrder(): Steps<void> {
    for (let [job] = waiting; job !== undefined; [job] = waiting) {
      yield* job;
      waiting.shift();
      if (waiting.length === 0) return;
      yield;
    }
  }

  function inSteps<Result>(steps: Steps<Result>): Promise<Result> {
    if (waiting.length >= waitingMax) {
      return Promise.reject(overloaded("slowCalls"));
    }
    return new Promise((resolve, reject) => {
      waiting.push(runAndSettle(steps, resolve, reject));
      if (waiting.length === 1)
        void clientWork.runLater(() => clientWork.runSteps(runJobsInOrder()));
    });
  }

  return Object.assign(<Result>(work: () => Result) => inSteps(inOneStep(work)), { inSteps });
}

function* runAndSettle<Result>(
  steps: Steps<Result>,
  resolve: (result: Result) => void,
  reject: (error: unknown) => void,
): Steps<void> {
  try {
    resolve(yield* steps);
  } catch (error) {
    reject(error);
  }
}

function* inOneStep<Result>(work: () => Result): Steps<Result> {
  yield* [];
  return work();
}
