/** Checks every HTTP/1.1 request before any of its body is read. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { NodeApi } from "../runtime/nodeApi.ts";
import type { Count } from "../runtime/ports.ts";
import { otherPath } from "./app.ts";
import type { RateLimit } from "./load/rateLimit.ts";
import { admitPage } from "./message/pages.ts";
import { answerProblem, type RequestError } from "./message/problem.ts";
import { nameRequest, writeAnswer } from "./message/requestId.ts";

type RequestCheckOptions = {
  readonly service: NodeApi;
  readonly count: Count;
  /** Origins whose web pages may change things, besides this node's own. */
  readonly origins?: readonly string[];
  readonly rateLimit: RateLimit | null;
};

/** Calls `enter` for an admitted request, and answers all others itself. */
export type RequestChecks = (
  request: IncomingMessage,
  response: ServerResponse,
  enter: () => void,
) => void;

export function createRequestChecks({
  service,
  count,
  origins = [],
  rateLimit,
}: RequestCheckOptions): RequestChecks {
  const pages = { service, origins };
  return (request, response, enter) => {
    nameRequest(request, response);
    if (admitPage(pages, request, response)) return;
    const decide = (refusal: RequestError | null): void => {
      if (refusal === null) {
        enter();
        return;
      }
      const refused = answerProblem(refusal);
      count("http_requests_total", { path: otherPath, status: String(refused.status) });
      writeAnswer(response, refused);
    };
    const refusal = rateLimit?.refusalOf(request) ?? null;
    if (refusal instanceof Promise) void refusal.then(decide);
    else decide(refusal);
  };
}
