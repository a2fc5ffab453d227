/** On the leader, runs the queued calls of private services once they are committed (stateMachine/private/queuedCalls.ts). */
import type { AnyService } from "../../framework/anyService.ts";
import { hasPrivateFields } from "../../framework/privateTables.ts";
import { isRestoring } from "../../stateMachine/backup/progress.ts";
import { listCallKeys, runQueuedService } from "../../stateMachine/private/queuedCalls.ts";
import type { Request } from "../../stateMachine/request.ts";
import type { Bytes } from "../../store/bytes.ts";
import { CallError } from "../calls/calls.ts";
import type { Log } from "../ports.ts";
import type { Replicated } from "../state/replicated.ts";

export type QueueRunnerOptions = {
  readonly services: readonly AnyService[];
  readonly replicated: Pick<Replicated, "read" | "subscribe">;
  /** Whether this member leads, and has applied the entries of all earlier terms. */
  readonly isTermApplied: () => boolean;
  /** Resolves once the request is committed. */
  readonly executeRequest: (request: Request) => Promise<unknown>;
  readonly nowMs: () => number;
  readonly log: Pick<Log, "warn">;
};

const retryMs = 100;
const warnEveryMs = 60_000;

/** @returns an object whose `sweep` must be called several times a second */
export function createQueueRunner(options: QueueRunnerOptions): { sweep(): void } {
  const runners = options.services
    .filter(hasPrivateFields)
    .map(({ name }) => createServiceRunner(name, options));

  function sweep(): void {
    if (runners.length > 0 && options.isTermApplied()) for (const run of runners) run();
  }

  options.replicated.subscribe(sweep);
  return { sweep };
}

function createServiceRunner(
  service: string,
  { replicated, executeRequest, nowMs, log }: QueueRunnerOptions,
): () => void {
  const proposed = new Set<Bytes>();
  /** Set while the oldest call cannot run. Only that call is tried then. */
  let nextTryMs: number | null = null;
  let nextWarningMs = 0;

  const listCommitted = () =>
    replicated.read(({ system }, moment, lookup) =>
      isRestoring(lookup) ? [] : listCallKeys(system, service, moment.system),
    );

  async function run(key: Bytes): Promise<void> {
    proposed.add(key);
    try {
      const origin = { caller: null, idempotencyKey: null };
      await executeRequest({ ...origin, service: runQueuedService, command: key });
      nextTryMs = null;
    } catch (error) {
      nextTryMs = nowMs() + retryMs;
      const fault = error instanceof CallError ? error.fault : null;
      if (fault?.code !== "command.failed" || nowMs() < nextWarningMs) return;
      nextWarningMs = nowMs() + warnEveryMs;
      log.warn({ service, reason: fault.reason }, "a service's calls have to wait");
    } finally {
      proposed.delete(key);
    }
  }

  return () => {
    if (nextTryMs !== null && nowMs() < nextTryMs) return;
    const keys = listCommitted().slice(0, nextTryMs === null ? undefined : 1);
    for (const key of keys) if (!proposed.has(key)) void run(key);
  };
}
