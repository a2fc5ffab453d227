/**
 * Endpoints that answer a moment later. Behind one address there may be several machines, some a block behind the
 * others; and many endpoints take only so many calls a second.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { RefusalKind } from "./refusals.ts";
import { type Endpoint, kindOf } from "./rpc.ts";

/** Pauses between the attempts. In total they are long enough for a block to reach all machines. */
export const againAfterMs: readonly number[] = [0, 20, 50, 100, 200, 400];
/** Long enough for a limit on the calls of one second to pass. */
const busyPausesMs: readonly number[] = [250, 500, 1_000, 2_000];

/** If a machine does not know a block yet, the endpoint does not count as away, but is called again at once. */
export function asAgainstLag({ name, call }: Endpoint): Endpoint {
  return { name, call: (...args) => repeated("behind", againAfterMs, () => call(...args)) };
}

/** For questions that this endpoint itself has to answer. Where any endpoint will do, `failover` asks the next one. */
export function asAgainstLimits({ name, call }: Endpoint): Endpoint {
  return { name, call: (...args) => whenBusy(() => call(...args)) };
}

/** Asks again after a while as long as there are too many calls. */
export function whenBusy<Answer>(ask: () => Promise<Answer>): Promise<Answer> {
  return repeated("busy", busyPausesMs, ask);
}

async function repeated<Answer>(
  kind: RefusalKind,
  pausesMs: readonly number[],
  ask: () => Promise<Answer>,
): Promise<Answer> {
  for (const ms of pausesMs) {
    try {
      return await ask();
    } catch (error) {
      if (kindOf(error) !== kind) throw error;
    }
    await pause(ms);
  }
  return await ask();
}
