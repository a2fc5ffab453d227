/**
 * An RPC endpoint that retries rate-limited calls. A command has only one endpoint, so it waits until the rate limit
 * passes, whereas a node tries another endpoint.
 */

import { setTimeout as pause } from "node:timers/promises";
import { retryOn, withLagRetries } from "../../node/src/chain/endpoints/retries.ts";
import {
  classifyError,
  createRpcEndpoint,
  type Endpoint,
} from "../../node/src/chain/endpoints/rpc.ts";
import { ChainError, unreachable } from "../../node/src/chain/errors.ts";
import { withReadYourWrites } from "./readYourWrites.ts";
import { withReportedBlockRetries } from "./reportedBlocks.ts";
import { observeEndpoint } from "./runObserver.ts";

const retryDelayMs = { initial: 200, max: 2_000 } as const;
/** Limits the retries of a call that is always refused while other calls succeed. */
const triesMax = 60;

/**
 * The endpoint of a command. It also copes with machines that lack a recent block, such as that of its own transaction.
 *
 * @param timeoutMs the timeout for each response, and also how long to retry while the endpoint refuses every call
 */
export function createRetryingEndpoint(url: string, timeoutMs: number): Endpoint {
  const rpc = withRateLimitRetries(createRpcEndpoint(url, 0, timeoutMs), timeoutMs);
  return withReportedBlockRetries(withReadYourWrites(rpc));
}

/**
 * For checks that only read, and run on a schedule: only a failure that repeats itself may change their verdict. A
 * timeout and any unknown error of a log query count as `tooLarge`, so that kind is repeated too.
 */
export function withReadRetries(endpoint: Endpoint, retryWindowMs: number): Endpoint {
  const { name, call } = withLagRetries(withRateLimitRetries(endpoint, retryWindowMs));
  return withReportedBlockRetries({
    name,
    call: (...args) =>
      retryOn("unable", [retryDelayMs.initial], () =>
        retryOn("tooLarge", [0], () => call(...args)),
      ),
  });
}

/** Retries rate-limited calls. It gives up once no call at all has succeeded for `retryWindowMs`. */
export function withRateLimitRetries(endpoint: Endpoint, retryWindowMs: number): Endpoint {
  const rpc = observeEndpoint(endpoint);
  let lastSuccessMs = 0;
  const call: Endpoint["call"] = async (method, ...rest) => {
    const startMs = performance.now();
    for (let tries = 1; ; tries += 1) {
      try {
        const response = await rpc.call(method, ...rest);
        lastSuccessMs = performance.now();
        return response;
      } catch (error) {
        if (classifyError(error) !== "busy") throw error;
        const refusedMs = performance.now() - Math.max(startMs, lastSuccessMs);
        if (refusedMs >= retryWindowMs || tries >= triesMax)
          throw rateLimitError(rpc, method, error);
      }
      // Add jitter, so that calls that were refused together are not retried together.
      const waitMs = Math.min(retryDelayMs.initial * tries, retryDelayMs.max);
      await pause(waitMs * (0.5 + Math.random()));
    }
  };
  return { name: rpc.name, call };
}

function rateLimitError({ name }: Endpoint, method: string, cause: unknown): ChainError {
  const reason = cause instanceof ChainError ? "status 429" : (cause as Error).message;
  const remedy = "try again later, or with an endpoint that allows more calls";
  return unreachable(
    `${name}, ${method}: still rate-limited after retries (${reason}); ${remedy}`,
    {
      cause,
    },
  );
}
