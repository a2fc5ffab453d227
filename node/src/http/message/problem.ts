/**
 * Every way in which a request can fail, with its problem document (RFC 9457).
 *
 * `outcome` tells the client whether the work may still happen. If that is unknown, it is `indefinite`.
 */

import { ClusterError, type Outcome } from "../../errors.ts";
import type { MembersBehindFault } from "../../framework/membersBehind.ts";
import { printable } from "../../runtime/lib/printable.ts";
import type { CallFault } from "../../runtime/ports.ts";
import type { ProofFault } from "../../runtime/proofs/proofs.ts";
import type { ReceiptFault } from "../../runtime/proofs/receipts.ts";
import { damagedReason, replacedReason } from "../../stateMachine/backup/commands.ts";
import type { HttpResponse } from "./response.ts";

/** The client's mistakes. The error's message says what was wrong, and what was expected. */
export type RequestFault =
  | { readonly code: "request.malformed" }
  | { readonly code: "request.notJson" }
  /** A field, parameter or header is invalid; `name` says which. */
  | {
      readonly code: "request.invalid";
      readonly name: string;
      readonly problems?: readonly string[];
    }
  | { readonly code: "request.tooLarge"; readonly bytesMax: number }
  | { readonly code: "request.headersTooLarge"; readonly bytesMax: number }
  /** A web page of another site tried to change something. */
  | { readonly code: "request.origin" }
  | { readonly code: "request.tooMany"; readonly retryAfterMs: number }
  | { readonly code: "request.contentEncoding" }
  | { readonly code: "request.timeout" }
  /** There is no token, or one that is invalid or has expired. */
  | { readonly code: "request.unauthorized"; readonly condition?: "noToken" }
  /** A page's session is missing, false or over. */
  | { readonly code: "session.invalid" }
  /** A login without a valid proof, or for somebody who is not a user. */
  | { readonly code: "login.refused" }
  | {
      readonly code: "command.denied";
      readonly reason: string;
      readonly condition: "unknownWorkload";
    }
  | { readonly code: "idempotency.unsupported"; readonly isAnchored?: boolean }
  | { readonly code: "request.unknownPath" }
  | { readonly code: "request.methodNotAllowed"; readonly allowed: readonly string[] };

/** Failures of this node: it is unhealthy, for example because it is not connected to a quorum, or it has a bug. */
export type NodeFault =
  | {
      readonly code: "node.unhealthy" /** Further fields for the problem document. */;
      readonly details?: object;
    }
  | { readonly code: "anchor.unconfirmed" }
  | { readonly code: "node.failed" };

export class RequestError extends ClusterError<RequestFault | NodeFault> {}

export type Fault =
  RequestFault | NodeFault | CallFault | ReceiptFault | ProofFault | MembersBehindFault;

export type Problem = {
  readonly status: number;
  readonly outcome: Outcome;
  readonly title: string;
};

export const problems = {
  "request.malformed": { status: 400, outcome: "definite", title: "Not an HTTP request" },
  "request.notJson": { status: 400, outcome: "definite", title: "The body is not JSON" },
  "request.invalid": { status: 400, outcome: "definite", title: "Invalid request" },
  "request.tooLarge": { status: 413, outcome: "definite", title: "The body is too large" },
  "request.headersTooLarge": {
    status: 431,
    outcome: "definite",
    title: "The headers are too large",
  },
  "request.origin": { status: 403, outcome: "definite", title: "Cross-origin write not allowed" },
  "request.tooMany": { status: 429, outcome: "definite", title: "Rate limit exceeded" },
  "request.contentEncoding": {
    status: 415,
    outcome: "definite",
    title: "Unsupported content encoding",
  },
  "request.unauthorized": { status: 401, outcome: "definite", title: "No valid token" },
  "session.invalid": { status: 401, outcome: "definite", title: "Not signed in" },
  "login.refused": { status: 401, outcome: "definite", title: "The login was refused" },
  "request.timeout": {
    status: 408,
    outcome: "definite",
    title: "The request took too long to arrive",
  },
  "request.unknownPath": { status: 404, outcome: "definite", title: "No such path" },
  "request.methodNotAllowed": { status: 405, outcome: "definite", title: "Method not allowed" },
  "node.unhealthy": { status: 503, outcome: "definite", title: "The node is unhealthy" },
  // It is unknown how far the work had progressed.
  "node.failed": { status: 500, outcome: "indefinite", title: "Internal error" },
  "leader.unknown": { status: 503, outcome: "definite", title: "No active leader" },
  "leader.elsewhere": { status: 421, outcome: "definite", title: "This node is not the leader" },
  "leader.lost": {
    status: 504,
    outcome: "indefinite",
    title: "The leader changed during the request",
  },
  overloaded: { status: 503, outcome: "definite", title: "The node is overloaded" },
  "command.refused": { status: 409, outcome: "definite", title: "The command was refused" },
  "members.behind": { status: 409, outcome: "definite", title: "Some members lack this feature" },
  "command.denied": { status: 403, outcome: "definite", title: "Permission denied" },
  "command.failed": { status: 500, outcome: "definite", title: "The service failed" },
  "idempotency.mismatch": {
    status: 422,
    outcome: "definite",
    title: "The idempotency key was used for another command",
  },
  "idempotency.unsupported": {
    status: 400,
    outcome: "definite",
    title: "The route takes no key",
  },
  "anchor.unconfirmed": { status: 504, outcome: "indefinite", title: "Not anchored in time" },
  "commit.timeout": { status: 504, outcome: "indefinite", title: "Not committed in time" },
  "read.timeout": { status: 503, outcome: "definite", title: "The read was not confirmed in time" },
  "receipt.notYet": { status: 404, outcome: "definite", title: "No receipt yet" },
  "receipt.compacted": {
    status: 410,
    outcome: "definite",
    title: "The receipt is no longer available",
  },
  "proof.unsigned": { status: 503, outcome: "definite", title: "No quorum has signed the state" },
  "node.unavailable": { status: 503, outcome: "definite", title: "The node is not ready" },
} as const satisfies Record<Fault["code"], Problem>;

const retryAfterMsDefault = 1_000;

/** The problem document for anything that was thrown. An undeclared error is this node's bug. */
export function problemResponse(error: unknown, path = "/"): HttpResponse {
  const { fault, detail } = isDeclared(error)
    ? { fault: error.fault, detail: formatDetail(error.fault, error.message) }
    : { fault: { code: "node.failed" } as const, detail: "see the node's log" };
  const { status, outcome, title } = problems[fault.code];
  const leader = fault.code === "leader.elsewhere" ? parseLeaderUrl(fault.leaderUrl) : null;
  const document = {
    type: `urn:dstack-cluster:problem:${fault.code}`,
    title,
    status,
    code: fault.code,
    detail,
    outcome,
    ...(leader === null ? {} : { leader: leader.origin }),
    condition: findCondition(fault),
    ...problemExtensions(fault),
  };
  const headers = problemHeaders(fault, leader, path);
  return { status, type: problemType, headers, body: printable(JSON.stringify(document)) };
}

/** Tells apart refusals that share a code, because released codes stay as they are. */
export type RefusalCondition = "noToken" | "unknownWorkload" | "backupDamaged" | "restoreReplaced";

function findCondition(fault: Fault): RefusalCondition | undefined {
  if ("condition" in fault) return fault.condition;
  if (fault.code !== "command.refused") return undefined;
  // The formats in which members store and forward a refusal have room only for its reason.
  if (fault.reason === replacedReason) return "restoreReplaced";
  return fault.reason.startsWith(damagedReason) ? "backupDamaged" : undefined;
}

export const problemType = "application/problem+json";

/** Whether the error is one of the faults above, as opposed to another adapter's fault or an undeclared error. */
export function isDeclared(error: unknown): error is ClusterError<Fault> {
  return error instanceof ClusterError && error.fault.code in problems;
}

function formatDetail(fault: Fault, message: string): string {
  switch (fault.code) {
    case "command.refused":
    case "command.denied":
    case "command.failed":
      return fault.reason;
    case "idempotency.mismatch":
      return `the key ${JSON.stringify(fault.key)} was already used for another command: expected the same command again, or a new key`;
    case "commit.timeout":
      return `${message} (${Math.round(fault.waitedMs)} ms): it may still be committed; retry with the same Idempotency-Key`;
    case "leader.lost":
      return `${message}: the command may still take effect; retry with the same Idempotency-Key`;
    default:
      return message;
  }
}

/**
 * Extension members with details that a program would otherwise have to parse out of `detail` (RFC 9457, section 3.2).
 */
function problemExtensions(fault: Fault): Readonly<Record<string, unknown>> {
  switch (fault.code) {
    case "request.invalid":
      return fault.problems === undefined ? {} : { problems: fault.problems };
    case "node.unhealthy":
      return { health: "false", ...fault.details };
    case "members.behind":
      return { members: fault.members };
    case "idempotency.unsupported":
      return { isAnchored: fault.isAnchored };
    case "receipt.notYet":
      return { certifiedIndex: fault.certifiedIndex };
    case "receipt.compacted":
      return { firstIndex: fault.firstIndex };
    default:
      return {};
  }
}

function problemHeaders(
  fault: Fault,
  leader: URL | null,
  path: string,
): Readonly<Record<string, string>> {
  if (fault.code === "request.methodNotAllowed") return { allow: fault.allowed.join(", ") };
  // RFC 9110, section 11.6.1: how to authenticate.
  if (problems[fault.code].status === 401) return { "www-authenticate": "Bearer" };
  // RFC 9110, section 12.5.3: which encodings are accepted.
  if (fault.code === "request.contentEncoding") return { "accept-encoding": "identity" };
  // The rest of an oversized body is not worth reading.
  if (fault.code === "request.tooLarge") return { connection: "close" };
  if (leader !== null) return { location: new URL(path, leader).href };
  const isRetryable =
    [429, 503].includes(problems[fault.code].status) || fault.code === "receipt.notYet";
  if (!isRetryable) return {};
  const ms = "retryAfterMs" in fault ? fault.retryAfterMs : retryAfterMsDefault;
  return { "retry-after": String(Math.max(1, Math.ceil(ms / 1_000))) };
}

/** Endpoints come from the contract, where each member writes its own. So only http URLs are accepted. */
function parseLeaderUrl(text: string): URL | null {
  const url = URL.parse(text);
  return url !== null && /^https?:$/.test(url.protocol) ? url : null;
}
