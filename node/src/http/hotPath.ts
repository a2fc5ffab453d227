/**
 * A fast path for services' commands and `GET /status`: straight from node:http, without the router and the Fetch API.
 *
 * The cost of commands limits the cluster's throughput, and monitors and clients poll the status. Only the usual form is
 * handled here: a path without parameters or query, and a body of known, bounded length. All others go through the
 * router. Both ways use `callCommand`, `statusResponse` and `problemResponse`, so their responses are the same.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { AnyService } from "../framework/anyService.ts";
import { coalesce } from "../runtime/lib/coalesce.ts";
import { corsHeaders, handleError } from "./app.ts";
import { isAnonymous } from "./credentials/certificate.ts";
import { getRequestCredentials } from "./etcd/tokens.ts";
import { bodyBytesMax, decodeBody } from "./message/body.ts";
import { requireAllowedOrigin } from "./message/cors.ts";
import { writeResponse } from "./message/requestId.ts";
import type { HttpResponse } from "./message/response.ts";
import { callCommand, type DeclaredCall } from "./routes/calls.ts";
import type { AppOptions } from "./routes/endpoint.ts";
import { statusResponse } from "./routes/statusHandlers.ts";
import { withholdFailure } from "./routes/withholdFailure.ts";

export type HotCalls = ReadonlyMap<string, DeclaredCall>;

/** The commands that need no router, by method and path. */
export function collectHotCalls(services: readonly AnyService[]): HotCalls {
  const declared = services.flatMap((definition) =>
    definition.calls.map((call) => ({ definition, call })),
  );
  const hotCalls = declared.filter(
    ({ call }) => call.kind === "command" && !call.path.includes(":"),
  );
  return new Map(hotCalls.map((declaredCall) => [declaredCall.call.route, declaredCall]));
}

/** The command that a request calls, if the fast path may handle it; otherwise undefined. */
export function findHotCall(
  calls: HotCalls,
  { method, url, headers }: IncomingMessage,
): DeclaredCall | undefined {
  const declared = calls.get(`${method} ${url}`);
  if (headers.host === undefined || headers["transfer-encoding"] !== undefined) return undefined;
  return Number(headers["content-length"] ?? 0) <= bodyBytesMax ? declared : undefined;
}

/** Handles a request that `findHotCall` matched. A client that disconnects meanwhile gets no response. */
export function handleHotCall(
  options: AppOptions,
  declared: DeclaredCall,
  request: IncomingMessage,
  response: ServerResponse,
): void {
  const length = request.headers["content-length"];
  if (length === undefined || length === "0") {
    respond(options, declared, request, response, noBytes);
    return;
  }
  const pieces: Buffer[] = [];
  request.on("data", (piece: Buffer) => pieces.push(piece));
  request.on("end", () => respond(options, declared, request, response, Buffer.concat(pieces)));
  // The client disconnected before its body was complete, so nobody waits for a response.
  request.on("error", () => response.destroy());
}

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

const noBytes = new Uint8Array(0);
const noParams = {};

function respond(
  options: AppOptions,
  declared: DeclaredCall,
  request: IncomingMessage,
  response: ServerResponse,
  bytes: Uint8Array,
): void {
  const { log, count } = options;
  const { path } = declared.call;
  const send = (result: HttpResponse): void => {
    count("http_requests_total", { path, status: String(result.status) });
    writeResponse(response, result);
  };
  execute(options, declared, request, response, bytes).then(send, (error: unknown) =>
    withholdFailure(options, error, response).catch((shown: unknown) =>
      send(handleError(log, path, shown, response)),
    ),
  );
}

async function execute(
  options: AppOptions,
  declared: DeclaredCall,
  { headers, socket }: IncomingMessage,
  response: ServerResponse,
  bytes: Uint8Array,
): Promise<HttpResponse> {
  requireAllowedOrigin(headers.origin, response);
  const key = headers["idempotency-key"];
  return callCommand(options, declared, {
    params: noParams,
    search: "",
    idempotencyKey: typeof key === "string" ? key : null,
    credentials: getRequestCredentials(headers, socket),
    body: bytes.length === 0 ? "" : decodeBody(bytes, headers["content-encoding"]),
  });
}
