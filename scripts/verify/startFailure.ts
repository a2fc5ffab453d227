/** Reads why a node cannot start. Nothing verifies the reason, so it is only good for messages and for giving up. */

import { z } from "zod";
import { indentFurtherLines } from "../../node/src/runtime/lib/printable.ts";
import { type ExitReport, exitReportSchema } from "../../node/src/runtime/report/memberLog.ts";
import { get } from "../clusterAccess/request.ts";
import { readJson } from "../lib/readJson.ts";
import { createNodeClient, type NodeClient } from "./node.ts";

const problemSchema = z.object({
  startFailure: exitReportSchema.optional(),
  ready: z.boolean().optional(),
});

/** A client that also notes a start failure in any of its responses, and a failed `/health` of a node that still serves. */
export function createFailureAwareClient(
  url: string,
  timeoutMs: number,
): NodeClient & {
  readonly getStartFailure: () => ExitReport | null;
  readonly isReadyButUnhealthy: () => boolean;
} {
  let startFailure: ExitReport | null = null;
  let isReady = false;
  const client = createNodeClient(url, timeoutMs, async (...request) => {
    const response = await get(...request);
    const parsed = response.status === 503 ? readJson(response.text, problemSchema) : null;
    if (parsed?.ok) startFailure = parsed.value.startFailure ?? startFailure;
    isReady = parsed?.ok === true && parsed.value.ready === true;
    return response;
  });
  return { ...client, getStartFailure: () => startFailure, isReadyButUnhealthy: () => isReady };
}

export function describeStartFailure({ count, reason }: ExitReport): string {
  return `${count > 1 ? `its node has exited ${count} times in a row` : "its node cannot start"}: ${indentFurtherLines(reason)}`;
}

export function describeLastExit({ time, reason }: ExitReport): string {
  return indentFurtherLines(`its previous process ended at ${time}: ${reason}`);
}
