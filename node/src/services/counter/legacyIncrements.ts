/**
 * Reads the idempotency records of increments from releases that had no services. In those releases, both the command
 * and the result were just a number. A client may retry such an increment after the upgrade.
 */

import { toRequest } from "../../framework/command.ts";
import type { Command } from "../../framework/commandTypes.ts";
import type { LegacyRecord } from "../../stateMachine/executeRequest.ts";
import type { Request } from "../../stateMachine/request.ts";
import { fromUtf8, toUtf8 } from "../../store/utf8.ts";

/** Refers to the service only by name, so that its code is not loaded while it is disabled. */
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
