/** Uses several endpoints as one: calls stay with an endpoint until it cannot respond. */
import { ChainError, unreachable } from "../errors.ts";
import { describeEndpointError } from "./quorumRead.ts";
import type { RefusalKind } from "./refusals.ts";
import { createBusyRetrier } from "./retries.ts";
import { classifyError, type Endpoint, RpcRefusal } from "./rpc.ts";

export type Endpoints = {
  /**
   * Calls the current endpoint. If that fails, the next one is called, and becomes the current one; `takeItem` then
   * starts again with the first item. While all endpoints are rate-limited, the call is retried.
   *
   * @throws ChainError chain.unreachable when all fail; chain.tooLarge when each would return fewer logs
   * @throws RpcRefusal with the chain's own error, such as a revert
   */
  call: Endpoint["call"];
  /** Switches to the next endpoint: what failed with this one may succeed there. */
  rotate(): void;
};

export function failover(endpoints: readonly Endpoint[], startPosition = 0): Endpoints {
  const retryWhileBusy = createBusyRetrier();
  let current = startPosition;

  function rotate(): void {
    current = (current + 1) % endpoints.length;
  }

  async function callAny(...args: Parameters<Endpoint["call"]>): Promise<unknown> {
    const failures: unknown[] = [];
    const first = current;
    for (const attempt of endpoints.keys()) {
      const position = (first + attempt) % endpoints.length;
      try {
        const response = await endpoints[position]?.call(...args);
        current = position;
        return response;
      } catch (error) {
        if (isFinal(error)) {
          current = position;
          throw error;
        }
        failures.push(error);
      }
    }
    throw allFailedError(endpoints, failures, args[0]);
  }

  return { call: (...args) => retryWhileBusy(() => callAny(...args)), rotate };
}

/** Whether another endpoint would return the same error. */
export function isFinal(error: unknown): boolean {
  if (!(error instanceof ChainError || error instanceof RpcRefusal)) return true;
  return ["answer", "known"].includes(classifyError(error));
}

/** @param errors one for each endpoint, none of them final */
export function allFailedError(
  endpoints: readonly Endpoint[],
  errors: readonly unknown[],
  method: string,
): ChainError {
  const reason = endpoints
    .map((endpoint, index) => describeEndpointError(endpoint, errors[index]))
    .join("; ");
  const findCause = (kind: RefusalKind) => errors.find((error) => classifyError(error) === kind);
  if (method === "eth_getLogs" && findCause("tooLarge") !== undefined) {
    const text = `no endpoint returns that many logs in one response: ${reason}`;
    return new ChainError({ code: "chain.tooLarge", reason }, text);
  }
  return unreachable(reason, { cause: findCause("busy") ?? errors[0] });
}
