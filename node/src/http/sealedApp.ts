/**
 * Handles the request inside a sealed call. The router has only the routes that are meant for pages, and no login of the
 * store reaches it.
 */
import { IncomingMessage, ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { getErrorMessage, quoted } from "../errors.ts";
import { CallError } from "../runtime/calls/calls.ts";
import type { Count } from "../runtime/ports.ts";
import { headBytesMax, isHeadWithin, readRequest } from "../sealed/binaryHttp.ts";
import { ticketField } from "../sealed/keyStatement.ts";
import { sessionPath } from "../sealed/session.ts";
import { createApp, handleError } from "./app.ts";
import { createSessionCheck, type GetSecrets, readSessionStart } from "./auth/sessions.ts";
import { refuseAnchored } from "./etcd/anchored/header.ts";
import { RequestError } from "./message/problem.ts";
import { assignRequestId } from "./message/requestId.ts";
import type { AppOptions } from "./routes/endpoint.ts";
import type { RouteFilter } from "./routes/publicRoutes.ts";
import { sealedPath } from "./routes/table.ts";

export type InnerResponse = {
  readonly head: Pick<Response, "status" | "headers">;
  readonly body: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
};

/** A built-in service's open routes are meant for the client port. The owner can list them in `PUBLIC_ROUTES`. */
const pageRoutes: RouteFilter = {
  isServed({ declared }) {
    if (declared === undefined) return false;
    const { definition, call } = declared;
    if (definition.isBuiltIn === true) return call.isPublic === true;
    return call.options.open === true || call.options.signedIn === true;
  },
  notFound(path) {
    const message = `no such path for pages: ${quoted(path)}; expected a route that your service declares as signedIn or open`;
    return new RequestError({ code: "request.unknownPath" }, message);
  },
};

type Checks = { isFresh(ticket: string): boolean; readonly getSecrets: GetSecrets };

export function createSealedApp(options: AppOptions, { isFresh, getSecrets }: Checks) {
  // Anyone can read the metrics, so a count for each route would reveal what a page has just called.
  const count: Count = (name, ...rest) => {
    if (name !== "http_requests_total") options.count(name, ...rest);
  };
  const app = createApp({ ...options, count }, pageRoutes);
  const checkSession = createSessionCheck(options.service, getSecrets, options.sites ?? []);

  /** @param signal aborted if the page disconnects */
  return async (bytes: Uint8Array, socket: Socket, signal: AbortSignal): Promise<InnerResponse> => {
    try {
      const { request, incoming } = decodeRequest(bytes, socket, signal);
      // Routes set headers on this response. It is never sent, so the gateway cannot see them.
      const outgoing = new ServerResponse(incoming);
      assignRequestId(incoming, outgoing);
      if (
        request.headers.has("idempotency-key") &&
        !isFresh(request.headers.get(ticketField) ?? "")
      ) {
        const reason = `the call has taken too long to arrive: expected a new ticket from GET ${sealedPath}`;
        throw new CallError({ code: "node.unavailable", reason }, reason);
      }
      const token = incoming.headers.authorization;
      const visitor = token === undefined ? undefined : await checkSession(token);
      const texts = new Map<Response, string>();
      const response =
        request.method === "GET" && incoming.url === sessionPath
          ? Response.json(await readSessionStart(options.service, getSecrets))
          : await app.fetch(request, { incoming, outgoing, visitor, texts });
      const text = texts.get(response);
      const body = text === undefined ? readBody(response, signal) : [Buffer.from(text)];
      return { head: response, body };
    } catch (error) {
      const { status, type, headers, body } = handleError(options.log, sealedPath, error);
      const response = new Response(body, {
        status,
        headers: { ...headers, "content-type": type },
      });
      return { head: response, body: readBody(response, signal) };
    }
  };
}

/** @throws RequestError */
function decodeRequest(bytes: Uint8Array, socket: Socket, signal: AbortSignal) {
  const incoming = new IncomingMessage(socket);
  let request: Request;
  try {
    if (!isHeadWithin(bytes, headBytesMax))
      throw new Error(`expected a path and headers of at most ${headBytesMax} bytes`);
    const { method, path, fields, body } = readRequest(bytes);
    // A URL would drop tabs and line breaks, and so hide a dot segment from the router's check.
    if (!/^\/[!-~]*$/.test(path)) throw new Error("expected a percent-encoded path");
    const headers = new Headers(fields.map(([name, value]) => [name, value]));
    incoming.url = path;
    incoming.headers = Object.fromEntries(headers);
    headers.delete("authorization");
    headers.delete("origin");
    // Routes rely on this header, and no HTTP parser has checked the page's value.
    headers.set("content-length", String(body.length));
    const init = { method, headers, signal, body: body.length === 0 ? null : body };
    request = new Request(`http://localhost${path}`, init);
  } catch (error) {
    throw new RequestError({ code: "request.malformed" }, getErrorMessage(error));
  }
  const refusal = refuseAnchored(incoming);
  if (refusal !== null) throw refusal;
  return { request, incoming };
}

/** Cancels the body as soon as the page disconnects, also while a stream is silent. */
function readBody({ body }: Response, signal: AbortSignal) {
  const reader = (body ?? new Blob().stream()).getReader();
  const cancel = () => void reader.cancel().catch(() => undefined);
  if (signal.aborted) cancel();
  else signal.addEventListener("abort", cancel);
  async function* readPieces() {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      // A raw route's stream may also have strings.
      yield Buffer.from(next.value);
    }
  }
  return readPieces();
}
