/** On the leader, sends the commands that move the rows of a table that has become private (framework/moveRows.ts). */
import { getErrorMessage } from "../../errors.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { toRequest } from "../../framework/command.ts";
import { listMisplaced } from "../../framework/versions.ts";
import type { QueueRunnerOptions } from "./queueRunner.ts";

const checkEveryMs = 500;

/** @returns an object whose `sweep` must be called several times a second */
export function createRowMover(options: QueueRunnerOptions): { sweep(): void } {
  const { services, replicated, executeRequest, nowMs, log } = options;
  const loggedReasons = new Map<string, string>();
  let nextCheckMs = 0;

  const isDue = (service: AnyService) =>
    replicated
      .read((store, at, lookup) => listMisplaced(service, { store, at, lookup }))
      .some(({ state }) => state === "due" || state === "moving");

  async function move(service: AnyService): Promise<void> {
    const request = toRequest(service, ["move"], { caller: null, idempotencyKey: null });
    try {
      while (options.isTermApplied() && isDue(service)) await executeRequest(request);
    } catch (error) {
      const reason = getErrorMessage(error);
      if (loggedReasons.get(service.name) === reason) return;
      loggedReasons.set(service.name, reason);
      log.warn({ service: service.name, reason }, "rows that become private cannot be moved yet");
    }
  }

  return {
    sweep() {
      if (nowMs() < nextCheckMs || !options.isTermApplied()) return;
      nextCheckMs = Number.POSITIVE_INFINITY;
      void Promise.all(services.filter(isDue).map(move)).then(() => {
        nextCheckMs = nowMs() + checkEveryMs;
      });
    },
  };
}
