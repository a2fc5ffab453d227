/** Uses several endpoints as one: calls stay with an endpoint until it cannot answer. */
import { ChainError, unreachable } from "../errors.ts";
import { reasonOf } from "./agree.ts";
import { whenBusy } from "./machines.ts";
import type { RefusalKind } from "./refusals.ts";
import { type Endpoint, kindOf, RpcRefusal } from "./rpc.ts";

export type Endpoints = {
  /**
   * Calls the current endpoint. If that cannot answer, the next one is asked, and stays the current one. It starts
   * again with the first item. While all have too many calls, they are asked again.
   *
   * @throws ChainError chain.unreachable when none can answer; chain.tooLarge when each would return fewer logs
   * @throws RpcRefusal with the chain's answer, such as a revert
   */
  call: Endpoint["call"];
  /** Switches to the next endpoint: what failed with this one may succeed there. */
  rotate(): void;
};

export function failover(endpoints: readonly Endpoint[]): Endpoints {
  let turn = 0;

  function rotate(): void {
    turn = (turn + 1) % endpoints.length;
  }

  async function callAny(...args: Parameters<Endpoint["call"]>): Promise<unknown> {
    const failures: unknown[] = [];
    const first = turn;
    for (const at of endpoints.keys()) {
      const position = (first + at) % endpoints.length;
      try {
        const answer = await endpoints[position]?.call(...args);
        turn = position;
        return answer;
      } catch (error) {
        if (isFinal(error)) {
          turn = position;
          throw error;
        }
        failures.push(error);
      }
    }
    throw allFailed(endpoints, failures, args[0]);
  }

  return { call: (...args) => whenBusy(() => callAny(...args)), rotate };
}

/** Whether another endpoint would say the same. */
export function isFinal(error: unknown): boolean {
  if (!(error instanceof ChainError || error instanceof RpcRefusal)) return true;
  return ["answer", "known"].includes(kindOf(error));
}

/** @param errors one for each endpoint, none of them final */
export function allFailed(
  endpoints: readonly Endpoint[],
  errors: readonly unknown[],
  method: string,
): ChainError {
  const reason = endpoints.map((endpoint, at) => reasonOf(endpoint, errors[at])).join("; ");
  const causeOf = (kind: RefusalKind) => errors.find((error) => kindOf(error) === kind);
  if (method === "eth_getLogs" && causeOf("tooLarge") !== undefined) {
    const text = `no endpoint returns so many logs at once: ${reason}`;
    return new ChainError({ code: "chain.tooLarge", reason }, text);
  }
  return unreachable(reason, { cause: causeOf("busy") ?? errors[0] });
}
