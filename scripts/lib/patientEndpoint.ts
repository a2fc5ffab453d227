/**
 * An RPC endpoint for commands. They have only one, so they wait out its rate limit, whereas a node tries another
 * endpoint.
 */
import { setTimeout as pause } from "node:timers/promises";
import {
  classifyError,
  createRpcEndpoint,
  type Endpoint,
} from "../../node/src/chain/endpoints/rpc.ts";
import { ChainError, unreachable } from "../../node/src/chain/errors.ts";

const pauseMs = { first: 200, most: 2_000 } as const;
/** Ends a call that is always refused while others get through. */
const triesMax = 60;

/** @param timeoutMs for each response, and for a period in which the endpoint refuses every call */
export function patientEndpoint(url: string, timeoutMs: number): Endpoint {
  return withRateLimitRetries(createRpcEndpoint(url, 0, timeoutMs), timeoutMs);
}

/** Repeats calls that are over the limit, until no call at all has got through for `retryWindowMs`. */
export function withRateLimitRetries(rpc: Endpoint, retryWindowMs: number): Endpoint {
  let lastSuccessMs = 0;
  const call: Endpoint["call"] = async (method, ...rest) => {
    const startMs = performance.now();
    for (let tries = 1; ; tries += 1) {
      try {
        const answer = await rpc.call(method, ...rest);
        lastSuccessMs = performance.now();
        return answer;
      } catch (error) {
        if (classifyError(error) !== "busy") throw error;
        const refusedMs = performance.now() - Math.max(startMs, lastSuccessMs);
        if (refusedMs >= retryWindowMs || tries >= triesMax)
          throw rateLimitError(rpc, method, error);
      }
      // Calls that were refused together must not come back together.
      const waitMs = Math.min(pauseMs.first * tries, pauseMs.most);
      await pause(waitMs * (0.5 + Math.random()));
    }
  };
  return { name: rpc.name, call };
}

function rateLimitError({ name }: Endpoint, method: string, cause: unknown): ChainError {
  const words = cause instanceof ChainError ? "status 429" : (cause as Error).message;
  const remedy = "try again later, or with an endpoint that allows more calls";
  return unreachable(`${name}, ${method}: it stays over its rate limit (${words}); ${remedy}`, {
    cause,
  });
}
