/** Checks every HTTP/1.1 request before any of its body is read. */

import type { IncomingMessage, ServerResponse } from "node:http";
import type { NodeApi } from "../runtime/nodeApi.ts";
import type { Count } from "../runtime/ports.ts";
import { otherPath } from "./app.ts";
import type { RateLimit } from "./load/rateLimit.ts";
import { applyCors } from "./message/cors.ts";
import type { PageCheck } from "./message/foreignPages.ts";
import { createMemberOriginCheck } from "./message/memberOrigins.ts";
import { problemResponse, type RequestError } from "./message/problem.ts";
import { assignRequestId, writeResponse } from "./message/requestId.ts";

type RequestCheckOptions = {
  readonly service: NodeApi;
  readonly count: Count;
  /** Origins whose web pages may change things, besides this node's own. */
  readonly origins?: readonly string[];
  readonly rateLimit: RateLimit | null;
  readonly checkPage: PageCheck;
};

/** Calls `next` for an admitted request, and responds to all others itself. */
export type RequestChecks = (
  request: IncomingMessage,
  response: ServerResponse,
  next: () => void,
) => void;

export function createRequestChecks({
  service,
  count,
  origins = [],
  rateLimit,
  checkPage,
}: RequestCheckOptions): RequestChecks {
  const originPolicy = { service, origins, isMemberOrigin: createMemberOriginCheck(service) };
  return (request, response, next) => {
    assignRequestId(request, response);
    if (applyCors(originPolicy, request, response)) return;
    const decide = (refusal: RequestError | null): void => {
      if (refusal === null) next();
      else sendRefusal(response, refusal, count);
    };
    const checkRate = () => rateLimit?.check(request) ?? null;
    const refusal = checkPage(request)?.then((refused) => refused ?? checkRate()) ?? checkRate();
    if (refusal instanceof Promise) void refusal.then(decide);
    else decide(refusal);
  };
}

export function sendRefusal(response: ServerResponse, refusal: RequestError, count: Count): void {
  const refused = problemResponse(refusal);
  count("http_requests_total", { path: otherPath, status: String(refused.status) });
  writeResponse(response, refused);
}
