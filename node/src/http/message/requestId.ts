/** `X-Request-Id`: one id for a request in its response, in the log and in the program that called this node. */
import { randomUUID } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { toEventSourceRetry } from "./eventSourceRetry.ts";
import { problemType } from "./problem.ts";
import { contentHeaders, type HttpResponse } from "./response.ts";

const header = "x-request-id";
/** Characters that a URN may have, and that are harmless in a log. */
const validId = /^[\w.~:/+=@-]{1,128}$/;

/** Uses the client's request id if it is valid, or else generates one, and sets it on the response. */
export function assignRequestId({ headers }: IncomingMessage, response: ServerResponse): void {
  const clientId = headers[header];
  const id = typeof clientId === "string" && validId.test(clientId) ? clientId : randomUUID();
  response.setHeader(header, id);
}

/** Returns null if there is no node:http response, as in tests that call the routes directly. */
export function getRequestId(response?: ServerResponse): string | null {
  const id = response?.getHeader(header);
  return typeof id === "string" ? id : null;
}

/** Adds the request's id to a problem document (RFC 9457, section 3.1.5). */
export function withInstance(reply: HttpResponse, response?: ServerResponse): HttpResponse {
  const id = getRequestId(response);
  if (id === null || reply.type !== problemType) return reply;
  const instance = JSON.stringify(`urn:dstack-cluster:request:${id}`);
  return { ...reply, body: `${reply.body.slice(0, -1)},"instance":${instance}}` };
}

/** Writes to node:http directly, without the router. */
export function writeResponse(
  response: ServerResponse,
  result: HttpResponse,
  extraHeaders?: HttpResponse["headers"],
): void {
  const reply = toEventSourceRetry(result.status, response) ?? withInstance(result, response);
  response.writeHead(
    reply.status,
    Object.assign(contentHeaders(reply), reply.headers, extraHeaders),
  );
  response.end(reply.body);
}
