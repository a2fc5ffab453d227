/**
 * Background tasks of services, which run on every member from its registration until it stops or is abandoned. A daemon that keeps
 * throwing makes its member unhealthy, until it has recovered.
 */
import { getErrorMessage } from "../../errors.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { concealForLog } from "../../framework/privateTables.ts";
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
  /** Whether a recovery has replaced this member's cluster. */
  readonly isAbandoned: () => boolean;
  readonly log: Pick<Log, "warn">;
  readonly count: Count;
  readonly signal: AbortSignal;
};

const pauses = { firstPauseMs: 1_000, pauseMsMax: 60_000 } as const;
/** A daemon counts as failing after this many failures in a row. */
const failuresMax = 3;
/** A daemon has recovered once it has run for this long. */
const recoveryMs = 30_000;
const abandonedPollMs = 500;

export function startDaemons(options: DaemonsOptions): void {
  const { services, getContext, isReady, log, signal } = options;
  const abandonment = watchAbandonment(options);
  for (const service of services) {
    for (const [daemon, run] of service.daemons) {
      const name = { service: service.name, daemon };
      const failures = trackFailures(options, name);
      const attempt = async () => {
        const recovery = setTimeout(failures.reset, recoveryMs).unref();
        const context = { ...getContext(service), signal: abandonment.signal() };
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
          await abandonment.waitUntilOver();
        }
        throw new Error("the daemon returned");
      };
      const onFailure = (error: unknown) => {
        const fields = { ...name, reason: getErrorMessage(error) };
        if (!signal.aborted) log.warn(fields, "a service's daemon exited and will be restarted");
      };
      retry(attempt, { ...pauses, onFailure, signal }).catch(() => undefined);
    }
  }
}

/**
 * A daemon still starts once at an abandoned member, so that it can stop what an earlier process has left. Abandonment
 * ends if the chain takes the recovery back, or if the node registers with the new cluster.
 */
function watchAbandonment({ isAbandoned, signal }: DaemonsOptions) {
  let over = Promise.withResolvers<void>();
  let abandoned = new AbortController();
  const timer = setInterval(() => {
    if (isAbandoned()) abandoned.abort(new Error("a recovery has replaced this member's cluster"));
    else if (abandoned.signal.aborted) {
      abandoned = new AbortController();
      over.resolve();
      over = Promise.withResolvers<void>();
    }
  }, abandonedPollMs).unref();
  signal.addEventListener("abort", () => clearInterval(timer), { once: true });
  return {
    signal: () => AbortSignal.any([signal, abandoned.signal]),
    waitUntilOver: () => (abandoned.signal.aborted ? over.promise : Promise.resolve()),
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
