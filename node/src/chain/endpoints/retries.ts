/**
 * Retries after transient errors. One URL may be served by several machines, some of which are a block behind, and many
 * endpoints limit the calls per second.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { RefusalKind } from "./refusals.ts";
import { classifyError, type Endpoint } from "./rpc.ts";

/** Pauses between the attempts. In total they are long enough for a block to reach all machines. */
export const lagRetryDelaysMs: readonly number[] = [0, 20, 50, 100, 200, 400];
/** Pauses between the attempts. They are long enough for a per-second rate limit to reset. */
const rateLimitDelaysMs: readonly number[] = [250, 500, 1_000, 2_000];

/** If a machine does not know a block yet, the endpoint does not count as unreachable, but is called again at once. */
export function withLagRetries({ name, call }: Endpoint): Endpoint {
  return { name, call: (...args) => retryOn("behind", lagRetryDelaysMs, () => call(...args)) };
}

/** For calls that need this particular endpoint. Where any endpoint will do, `failover` calls the next one. */
export function withRateLimitRetries({ name, call }: Endpoint): Endpoint {
  const retryWhileBusy = createBusyRetrier();
  return { name, call: (...args) => retryWhileBusy(() => call(...args)) };
}

/**
 * Returns a function that retries after a delay while the endpoint is rate-limited. If the limit outlasts all retries,
 * the quota is probably used up, so nothing is retried until a call has passed again.
 */
export function createBusyRetrier(): <Result>(attempt: () => Promise<Result>) => Promise<Result> {
  let isExhausted = false;
  return async (attempt) => {
    try {
      const result = await retryOn("busy", isExhausted ? [] : rateLimitDelaysMs, attempt);
      isExhausted = false;
      return result;
    } catch (error) {
      isExhausted = classifyError(error) === "busy";
      throw error;
    }
  };
}

export async function retryOn<Result>(
  kind: RefusalKind,
  pausesMs: readonly number[],
  attempt: () => Promise<Result>,
): Promise<Result> {
  for (const ms of pausesMs) {
    try {
      return await attempt();
    } catch (error) {
      if (classifyError(error) !== kind) throw error;
    }
    await pause(ms);
  }
  return await attempt();
}
