/**
 * An exception's message may quote stored data, as those of `JSON.parse` do. So while permissions are on, the caller of a
 * service gets a fixed sentence, and the message stays in the log.
 */
import type { ServerResponse } from "node:http";
import { CallError } from "../../runtime/calls/calls.ts";
import { isEnabled } from "../../stateMachine/etcd/rights.ts";
import { isDeclared } from "../message/problem.ts";
import { getRequestId } from "../message/requestId.ts";
import type { AppOptions } from "./endpoint.ts";

const withheldReason =
  "the service has failed: the log of this member has the reason, under the id in `instance`";

/** Logs a service's failure, and rejects with `error`, or with a replacement that lacks its message. */
export async function withholdFailure(
  { service, log }: Pick<AppOptions, "service" | "log">,
  error: unknown,
  response: ServerResponse | undefined,
): Promise<never> {
  if (!isDeclared(error) || error.fault.code !== "command.failed") throw error;
  // A command fails at the leader, but only the member that has received it knows the request's id.
  log.warn({ requestId: getRequestId(response), reason: error.fault.reason }, "a call failed");
  const mayBeSecret = await service.store
    .read("uncommitted", (_store, _moment, lookup) => isEnabled(lookup))
    .catch(() => true);
  if (!mayBeSecret) throw error;
  throw new CallError({ code: "command.failed", reason: withheldReason }, withheldReason);
}
