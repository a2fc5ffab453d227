/** Background tasks of services, which run on every member from its registration until it stops. */
import { getErrorMessage } from "../../errors.ts";
import type { AnyService } from "../../framework/anyService.ts";
import { retry } from "../lib/retry.ts";
import type { Log } from "../ports.ts";
import type { AtMember } from "./memberServices.ts";
import { runAsService } from "./serviceHost.ts";

export type DaemonsOptions = {
  readonly services: readonly AnyService[];
  readonly getContext: (definition: AnyService) => AtMember;
  readonly log: Pick<Log, "warn">;
  readonly signal: AbortSignal;
};

const pauses = { firstPauseMs: 1_000, pauseMsMax: 60_000 } as const;

export function startDaemons({ services, getContext, log, signal }: DaemonsOptions): void {
  for (const service of services) {
    for (const [daemon, run] of service.daemons) {
      const attempt = async () => {
        // Daemons have no deadline. It would cover only the code before the daemon's first `await`, and the deadline's
        // watchdog thread would use memory and CPU time on every idle node.
        await runAsService(service.name, () => run(getContext(service)));
        throw new Error("the daemon returned");
      };
      const onFailure = (error: unknown) => {
        const fields = { service: service.name, daemon, reason: getErrorMessage(error) };
        if (!signal.aborted) log.warn(fields, "a service's daemon exited and will be restarted");
      };
      retry(attempt, { ...pauses, onFailure, signal }).catch(() => undefined);
    }
  }
}
