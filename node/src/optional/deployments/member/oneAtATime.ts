/** Runs a member's background tasks that must not overlap, such as requests to its engine. */
import { getErrorMessage } from "../../../errors.ts";
import type { At } from "../../../framework/service.ts";

/**
 * @param intervalMsMin the minimum time between two starts
 * @returns a function that starts a task, unless the previous task is still running
 */
export function oneAtATime(
  { signal, warn }: Pick<At<never>, "signal" | "warn">,
  failureMessage: string,
  intervalMsMin = 0,
) {
  let isBusy = false;
  let startedMs = Number.NEGATIVE_INFINITY;
  return (task: () => Promise<void>): void => {
    if (isBusy || performance.now() - startedMs < intervalMsMin) return;
    [isBusy, startedMs] = [true, performance.now()];
    task()
      .catch((error: unknown) => {
        if (!signal.aborted) warn({ reason: getErrorMessage(error) }, failureMessage);
      })
      .finally(() => {
        isBusy = false;
      });
  };
}
