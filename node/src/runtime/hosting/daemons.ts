/**
 * Background tasks of services, which run on every member from its registration until it stops, except while a recovery
 * has closed it. A daemon that keeps throwing makes its member unhealthy, until it has recovered.
 */
import { getErrorMessage } from "../../errors.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { concealForLog } from "../../framework/privateTables.ts";
import { repeat } from "../../lib/ticker.ts";
import { CallError } from "../calls/calls.ts";
import { retry } from "../lib/retry.ts";
import type { Count, Log } from "../ports.ts";
import type { AtMember } from "./memberServices.ts";
import { runAsService } from "./serviceHost.ts";

export type DaemonName = { readonly service: string; readonly daemon: string };

export type DaemonsOptions = {
  readonly services: readonly AnyService[];
  readonly getContext: (definition: AnyService) => AtMember;
  /** Kept up to date with the daemons that keep failing. */
  readonly failingDaemons: Set<DaemonName>;
  /** Whether this member is in contact with the cluster. Until it is, failures are not the daemons' fault. */
  readonly isReady: () => boolean;
  /** Whether a recovery is declared that this member's state has not completed. */
  readonly isClosed: () => boolean;
  readonly log: Pick<Log, "warn">;
  readonly count: Count;
  readonly signal: AbortSignal;
};

const pauses = { firstPauseMs: 1_000, pauseMsMax: 60_000 } as const;
/** A daemon counts as failing after this many failures in a row. */
const failuresMax = 3;
/** A daemon has recovered once it has run for this long. */
const recoveryMs = 30_000;
const closedPollMs = 500;

export function startDaemons(options: DaemonsOptions): void {
  const { services, getContext, isReady, log, signal } = options;
  const gate = createGate(options);
  for (const service of services) {
    for (const [daemon, run] of service.daemons) {
      const name = { service: service.name, daemon };
      const failures = trackFailures(options, name);
      let skipsGate = service.options.startsWhileClosed === true;
      const attempt = async () => {
        if (!skipsGate) await gate.waitUntilOpen();
        skipsGate = false;
        const recovery = setTimeout(failures.reset, recoveryMs).unref();
        const context = { ...getContext(service), signal: gate.signal() };
        try {
          // Daemons have no deadline. It would cover only the code before the daemon's first `await`, and the deadline's
          // watchdog thread would use memory and CPU time on every idle node.
          await runAsService(service.name, () => run(context));
          // A daemon may do one round of work and return.
          failures.reset();
        } catch (error) {
          if (!context.signal.aborted && isReady() && !isClusterUnavailable(error)) failures.add();
          throw concealForLog(service, error);
        } finally {
          clearTimeout(recovery);
        }
        throw new Error("the daemon returned");
      };
      const onFailure = (error: unknown) => {
        const fields = { ...name, reason: getErrorMessage(error) };
        if (!gate.signal().aborted)
          log.warn(fields, "a service's daemon exited and will be restarted");
      };
      retry(attempt, { ...pauses, onFailure, signal }).catch(() => undefined);
    }
  }
}

/** A closed member has the real secrets, but its tables are empty or abandoned. */
function createGate({ isClosed, signal }: DaemonsOptions) {
  let [closed, opened] = [new AbortController(), Promise.withResolvers<void>()];

  function update(): void {
    if (isClosed()) closed.abort(new Error("a recovery has closed this member"));
    else if (closed.signal.aborted) {
      opened.resolve();
      [closed, opened] = [new AbortController(), Promise.withResolvers<void>()];
    }
  }

  signal.addEventListener("abort", repeat(closedPollMs, update), { once: true });
  return {
    signal: () => AbortSignal.any([signal, closed.signal]),
    async waitUntilOpen(): Promise<void> {
      update();
      if (closed.signal.aborted) await opened.promise;
    },
  };
}

function trackFailures(
  { failingDaemons, count }: DaemonsOptions,
  name: DaemonName,
): { add(): void; reset(): void } {
  let failureCount = 0;
  count("daemon_failing", name, 0);
  return {
    add() {
      failureCount += 1;
      if (failureCount !== failuresMax) return;
      failingDaemons.add(name);
      count("daemon_failing", name, 1);
    },
    reset() {
      failureCount = 0;
      if (failingDaemons.delete(name)) count("daemon_failing", name, -1);
    },
  };
}

/** True for an election, an overload or a timeout, as opposed to a report that failed at the leader. */
function isClusterUnavailable(error: unknown): boolean {
  return error instanceof CallError && error.fault.code !== "command.failed";
}
