/** Gives services' commands their context on the leader, and records how they ran. */
import { AsyncLocalStorage } from "node:async_hooks";
import { concealDefect, describe, listStackPositions } from "../../errors.ts";
import type { AnyService } from "../../framework/anyService.ts";
import type { Host } from "../../framework/commandTypes.ts";
import {
  concealForLog,
  hasPrivateFields,
  withheldMessage,
  withholdsErrors,
} from "../../framework/privateTables.ts";
import { EtcdError, errors, isDenial } from "../../stateMachine/etcd/errors.ts";
import { clientWork } from "../lib/clientWork.ts";
import type { Count, Log } from "../ports.ts";
import { createTask } from "./deadline.ts";
import type { RecentExceptions } from "./failures.ts";
import { runInBatch } from "./taskBatch.ts";

const currentServiceStorage = new AsyncLocalStorage<string>();

/** The service whose code is running, or has started the running code. */
export const getCurrentService = (): string | undefined => currentServiceStorage.getStore();
/** Runs the node's own code at a service's request. */
export const runOutsideService = <Result>(run: () => Result): Result =>
  currentServiceStorage.exit(run);

/**
 * Describes an exception for the log. A listener can run outside its service's context, so an exception of unknown origin
 * may come from any service with private tables.
 */
export function describeUncaught(error: unknown, services: readonly AnyService[]): string {
  const service =
    services.find(({ name }) => name === getCurrentService()) ?? services.find(hasPrivateFields);
  return describe(service === undefined ? concealDefect(error) : concealForLog(service, error));
}

/** A service's `warn`. If its errors are withheld, it logs only the place of the call. */
export function createServiceWarn(
  log: Pick<Log, "warn">,
  definition: Pick<AnyService, "name" | "fields">,
): Log["warn"] {
  const service = definition.name;
  if (!withholdsErrors(definition))
    return (fields, message) => log.warn({ service, ...fields }, message);
  return () => {
    const [, at] = listStackPositions(new Error("a warning"));
    log.warn({ service, at }, `a service has logged a warning: ${withheldMessage}`);
  };
}

/** Runs a service's code without a time limit. */
export function runAsService<Result>(service: string, run: () => Result): Result {
  return currentServiceStorage.run(service, run);
}

/** Well below `SUSPECT_AFTER_MS`, because a leader that is silent for that long is deposed. */
const serviceMsMax = 500;

/**
 * Runs a service's code with a time limit. @throws DeadlineError; and anything that `run` throws
 */
export const runWithServiceDeadline: Host["runInServiceScope"] = (service, run) =>
  service.options.endsSurely ? runAsService(service.name, run) : toTask(service, run).result();

/** Like `runWithServiceDeadline`, for code that can wait for the other calls of this turn of the event loop. */
export function runWithServiceDeadlineLater<Result>(
  service: Pick<AnyService, "name" | "options">,
  run: () => Result,
): Promise<Result> {
  return service.options.endsSurely
    ? Promise.try(() => clientWork.run(() => runAsService(service.name, run)))
    : runInBatch(toTask(service, run));
}

const runInServiceStep: Host["runInServiceStep"] = function* (service, run) {
  if (service.options.endsSurely) return runAsService(service.name, run);
  const task = toTask(service, run);
  yield task;
  return task.result();
};

function toTask<Result>({ name }: Pick<AnyService, "name">, run: () => Result) {
  return createTask(serviceMsMax, () => runAsService(name, run));
}

/** Commands that take more processor time are reported, as they block everything else on the leader. */
const commandMsMax = 50;

/** Reading the CPU time is a system call, and most commands take only microseconds. So a reading is reused this long. */
const readingAgeMsMax = 1;

/**
 * Creates a clock of this thread's CPU time. Unlike wall time, it excludes the time in which other processes had the
 * processor.
 */
function createProcessorClock(): () => number {
  let readAtMs = Number.NEGATIVE_INFINITY;
  let processorMs = 0;
  return () => {
    const nowMs = performance.now();
    if (nowMs - readAtMs < readingAgeMsMax) return processorMs;
    const { user, system } = process.threadCpuUsage();
    readAtMs = nowMs;
    processorMs = (user + system) / 1_000;
    return processorMs;
  };
}

export type FailureReporter = {
  readonly log: Pick<Log, "error">;
  readonly count: Count;
  readonly exceptions?: RecentExceptions | undefined;
};

/** @param what the part of the service that threw the exception */
export function reportServiceFailure(
  { log, count, exceptions }: FailureReporter,
  { service, what, error }: { readonly service: string; what: string; error: unknown },
): void {
  count("service_failures_total", { service });
  exceptions?.record(service, what);
  log.error({ service, what, reason: describe(error) }, "a service failed");
}

/** Neither a caller without permission nor a full store is the service's fault. A full store is logged separately. */
function isStoreRefusal(error: unknown): boolean {
  try {
    if (!(error instanceof EtcdError)) return false;
    // The error for an owner's share begins in the same way.
    return isDenial(error) || error.message.startsWith(errors.noSpace[0]);
  } catch {
    // A service may throw an object that throws when it is examined.
    return false;
  }
}

export function createServiceHost({
  url,
  cluster,
  listOtherMembers,
  log,
  count,
  exceptions,
}: FailureReporter & {
  readonly url: string;
  readonly cluster: Host["cluster"];
  readonly listOtherMembers?: Host["listOtherMembers"];
  readonly log: Pick<Log, "warn">;
}): Host {
  /**
   * The commands that have run before. A command's first run is slow, because it also compiles the code and the
   * schemas.
   */
  const warmedUp = new Set<string>();
  return {
    leader: () => url,
    cluster,
    listOtherMembers,
    nowMs: createProcessorClock(),
    runInServiceScope: runWithServiceDeadline,
    runInServiceStep,
    onFailure(service, what, error, isDuty) {
      // Timers and effects are listed for as long as they fail (duties.ts).
      const reporter = isDuty ? { log, count } : { log, count, exceptions };
      if (!isStoreRefusal(error)) reportServiceFailure(reporter, { service, what, error });
    },
    onDuration(service, what, ms) {
      const command = `${service} ${what}`;
      if (!warmedUp.has(command)) warmedUp.add(command);
      else if (ms > commandMsMax) {
        log.warn({ service, what, ms: Math.round(ms) }, "a service's command blocked the leader");
      }
    },
  };
}
