/**
 * A fast path for `GET /status`, which monitors and clients poll: straight from node:http, without the router and the
 * Fetch API. Only the usual form is handled here. Both ways use `statusResponse` and `problemResponse`, so their responses
 * are the same.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { coalesce } from "../runtime/lib/coalesce.ts";
import { corsHeaders, handleError } from "./app.ts";
import { isAnonymous } from "./credentials/certificate.ts";
import { getRequestCredentials } from "./etcd/tokens.ts";
import { writeResponse } from "./message/requestId.ts";
import type { AppOptions } from "./routes/endpoint.ts";
import { statusResponse } from "./routes/statusHandlers.ts";

/** A name or an IPv4 address, with an optional port from 1000 to 59999. The router validates all other hosts. */
const usualHost = /^[a-z\d.-]+(?::[1-9]\d{3}|:[1-5]\d{4})?$/;

export function isHotStatus({ method, url, headers }: IncomingMessage): boolean {
  if (url !== "/status" || method !== "GET") return false;
  const hasBody = "content-length" in headers || "transfer-encoding" in headers;
  return !hasBody && usualHost.test(headers.host ?? "");
}

/** Handles a request that `isHotStatus` matched. */
export type HotStatusHandler = (
  request: IncomingMessage,
  response: ServerResponse,
) => Promise<void>;

/**
 * The anonymous requests of one turn of the event loop share a response. It is built after the last of them has arrived,
 * so it is as fresh as one of their own.
 */
export function createHotStatusHandler(options: AppOptions): HotStatusHandler {
  const path = "/status";
  const anonymousStatus = coalesce(() =>
    statusResponse(options, { token: undefined, socket: null }),
  );
  let lastSocket: Socket | null = null;
  return async ({ headers, socket }, response) => {
    const credentials = getRequestCredentials(headers, socket);
    // A client that polls alone would wait for the end of the turn in vain.
    const isAlone = socket === lastSocket;
    lastSocket = socket;
    const isShared = !isAlone && credentials.token === undefined && isAnonymous(credentials.socket);
    const pending = isShared ? anonymousStatus() : statusResponse(options, credentials);
    const result = await pending.catch((error: unknown) =>
      handleError(options.log, path, error, response),
    );
    options.count("http_requests_total", { path, status: String(result.status) });
    writeResponse(response, result, corsHeaders);
  };
}
