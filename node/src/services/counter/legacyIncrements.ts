/**
 * Idempotency keys of increments from releases that had no services. There the command was the number alone, and so
 * was the result. A client may repeat such an increment after the upgrade.
 */

import { type Command, toRequest } from "../../framework/command.ts";
import type { LegacyRecord } from "../../stateMachine/executeRequest.ts";
import type { Request } from "../../stateMachine/request.ts";
import { fromUtf8, toUtf8 } from "../../store/utf8.ts";

/** By its name alone, so that the service is not loaded while it is switched off. */
const counter = { name: "counter" };
const { service } = toRequest(counter, ["timer", ""], { caller: null, idempotencyKey: null });

/** @param leader the URL of this node, which executes the repeated request */
export function createLegacyIncrementReader(
  leader: string,
): (request: Request) => LegacyRecord | null {
  return (request) => {
    if (request.service !== service) return null;
    const [kind, route, , , body] = JSON.parse(fromUtf8(request.command) ?? "") as Command;
    if (kind !== "call" || route !== "POST /increment") return null;
    const { by = 1 } = (body ?? {}) as { readonly by?: number };
    return {
      text: `counter ${by}`,
      convertResult: ({ result, term, index }) =>
        toUtf8(`200${JSON.stringify({ value: Number(result), term, index, leader })}`),
    };
  };
}
