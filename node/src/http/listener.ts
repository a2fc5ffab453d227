/** The parts that the client port and the public port share: listening, HTTP/1.1's limits and refusals, and draining. */
import { once } from "node:events";
import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from "node:http";
import type { Socket } from "node:net";
import { getRequestListener } from "@hono/node-server";
import type { Hono } from "hono";
import { ClusterError } from "../errors.ts";
import { clientWork } from "../runtime/lib/clientWork.ts";
import { trackRepeatedFailures } from "../runtime/lib/repeatedFailures.ts";
import { acceptProxyProtocol } from "../runtime/network/proxyProtocol.ts";
import { otherPath } from "./app.ts";
import { openEndedRequests, trackBody } from "./incompleteBodies.ts";
import { linger } from "./load/linger.ts";
import { type ConnectionLimits, type Connections, watchConnections } from "./load/slowReaders.ts";
import { problemResponse, RequestError } from "./message/problem.ts";
import type { HttpResponse } from "./message/response.ts";
import type { AppOptions, Bindings } from "./routes/endpoint.ts";

export type ListenerLimits = {
  /** Time for the headers; with TLS, also for the handshake. */
  readonly headersMs: number;
  /** Time for a new connection to send a request before it may be closed to make room. */
  readonly firstRequestMs: number;
  readonly requestMs: number;
  readonly keepAliveMs: number;
  readonly headerBytesMax: number;
  /** How often `headersMs`, `requestMs`, the limits on responses and clients' certificates are checked. */
  readonly checkMs: number;
} & ConnectionLimits;

export type ListenerOptions = Pick<AppOptions, "count" | "log"> & {
  readonly limits: ListenerLimits;
  /** Addresses and networks whose connections must begin with a PROXY header. */
  readonly proxyProtocolFrom?: readonly string[];
  readonly isPublic?: boolean;
  /** Added to the refusals that no router sees. */
  readonly refusalHeaders?: HttpResponse["headers"];
};

export type ListenFault = {
  readonly code: "http.addressInUse" | "http.cannotListen";
  readonly address: string;
};
export class ListenError extends ClusterError<ListenFault> {}

export function createListener(
  limits: ListenerLimits,
  shouldUpgrade: (request: IncomingMessage) => boolean,
): Server {
  return createServer({
    headersTimeout: limits.headersMs,
    requestTimeout: limits.requestMs,
    keepAliveTimeout: limits.keepAliveMs,
    maxHeaderSize: limits.headerBytesMax,
    connectionsCheckingInterval: limits.checkMs,
    // The router refuses a request without a Host header itself, with our own error message.
    requireHostHeader: false,
    shouldUpgradeCallback: shouldUpgrade,
  });
}

/** This replaces the global Request and Response by lighter versions, which halves the cost of reads. */
export function createRouteListener(app: Hono<Bindings>): ReturnType<typeof getRequestListener> {
  return getRequestListener(app.fetch, {
    errorHandler: (cause) => {
      const reason = cause instanceof Error ? cause.message : String(cause);
      const message = `${reason}: expected a Host header with a name and an optional port, and a path that begins with "/" and has no ".", ".." or backslash as a segment`;
      const error = new RequestError({ code: "request.malformed" }, message);
      const { status, type, body } = problemResponse(error);
      return new Response(body, { status, headers: { "content-type": type } });
    },
  });
}

/** Passes on the requests that are well-formed and within the limits of their connection, and refuses the others. */
export function acceptRequests(
  server: Server,
  options: ListenerOptions,
  handle: RequestListener,
): Connections {
  const { limits } = options;
  const connections = watchConnections(server, limits, options.count);
  const onRequest: RequestListener = (request, response) => {
    if (!connections.admit(response, request.socket)) return;
    // HTTP/1.0 needs no Host header, and HAProxy's health checks send none. The router needs one.
    if (request.httpVersion === "1.0") request.headers.host ??= "localhost";
    if (!server.listening) response.shouldKeepAlive = false;
    handle(request, response);
  };
  server.on("request", onRequest);
  // Node would respond 417 without a body. A server may ignore unknown expectations (RFC 9110 §10.1.1).
  server.on("checkExpectation", onRequest);
  server.on("clientError", (error: NodeJS.ErrnoException, stream) => {
    // A stream of HTTP/2 stands in for a socket, see streamSocket.ts.
    const socket = stream as Socket;
    // Other errors may follow a request that is being executed, whose outcome is then uncertain.
    const isRequestError = /^(HPE|ERR_HTTP)_/.test(error.code ?? "");
    if (!socket.writable || !isRequestError) {
      socket.destroy();
      return;
    }
    // The client would mistake an error response for the response to its open request. That is only correct if the
    // error is in that same, incomplete request.
    const current = connections.currentResponse(socket);
    const isOpenEnded = current?.req.complete === false && openEndedRequests.has(current.req);
    if (isOpenEnded && error.code === "ERR_HTTP_REQUEST_TIMEOUT") return;
    if (current !== null && (current.req.complete || current.headersSent)) {
      connections.drop(socket, "broken");
      return;
    }
    // Connections that were opened together time out together. Refusing them all at once would delay heartbeats.
    void clientWork.run(() => refuse(socket, toRequestError(error, limits), options));
  });
  return connections;
}

/** Refuses the request if too many bodies are incomplete while its own arrives. */
export function limitBody(
  response: ServerResponse,
  connections: Connections,
  options: ListenerOptions,
): void {
  trackBody(
    response,
    (error) => {
      const { socket } = response.req;
      const isNext = connections.currentResponse(socket) === response && !response.headersSent;
      if (isNext) refuse(socket, error, options);
      else socket.destroy();
    },
    options.isPublic,
  );
}

/** @returns a function that closes the connections that still wait for their header */
export function readProxyHeaders(server: Server, options: ListenerOptions): () => void {
  const { proxyProtocolFrom: proxies = [], count, log } = options;
  const failures = trackRepeatedFailures();
  return acceptProxyProtocol(server, {
    proxies,
    onRefused(address, reason) {
      count("http_connections_dropped_total", { reason: "proxy-header" });
      log[failures.chooseLevel(reason)](
        { address, reason },
        "a connection was refused; expected a PROXY header from every address in PROXY_PROTOCOL_FROM",
      );
    },
  });
}

/** Refuses bytes that are not a valid request, and ends the connection. */
export function refuse(socket: Socket, error: RequestError, options: ListenerOptions): void {
  const refusal = problemResponse(error);
  options.count("http_requests_total", { path: otherPath, status: String(refusal.status) });
  const headers = { ...refusal.headers, ...options.refusalHeaders };
  socket.write(formatRawResponse({ ...refusal, headers }));
  linger(socket, options.limits);
}

export function toRequestError(error: NodeJS.ErrnoException, limits: ListenerLimits): RequestError {
  switch (error.code) {
    case "HPE_HEADER_OVERFLOW": {
      const bytesMax = limits.headerBytesMax;
      const message = `the request's headers: expected at most ${bytesMax} bytes`;
      return new RequestError({ code: "request.headersTooLarge", bytesMax }, message);
    }
    case "ERR_HTTP_REQUEST_TIMEOUT": {
      const { headersMs, requestMs } = limits;
      const message = `expected the headers within ${headersMs} ms, and the whole request within ${requestMs} ms`;
      return new RequestError({ code: "request.timeout" }, message);
    }
    default: {
      const message = `expected an HTTP/1.1 request: ${error.message}`;
      return new RequestError({ code: "request.malformed" }, message);
    }
  }
}

function formatRawResponse({ status, type, headers, body }: HttpResponse): string {
  return [
    `HTTP/1.1 ${status} Refused`,
    `content-type: ${type}`,
    `content-length: ${Buffer.byteLength(body)}`,
    ...Object.entries(headers).map(([name, value]) => `${name}: ${value}`),
    "connection: close",
    "",
    body,
  ].join("\r\n");
}

/**
 * @param backlog how many connections may wait to be accepted
 * @throws ListenError
 */
export async function listen(
  server: Server,
  host: string,
  port: number,
  backlog = 511,
): Promise<void> {
  const address = `${host}:${port}`;
  try {
    server.listen({ host, port, backlog });
    await once(server, "listening");
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === "EADDRINUSE") {
      const inUseMessage = `${address} is in use: expected a free address for HTTP`;
      throw new ListenError({ code: "http.addressInUse", address }, inUseMessage, { cause: error });
    }
    const failureMessage = `cannot listen on ${address} for HTTP: ${message}`;
    throw new ListenError({ code: "http.cannotListen", address }, failureMessage, { cause: error });
  }
}

const sweepMs = 10;

export async function close(
  server: Server,
  drainMs: number,
  destroyAll: () => void,
): Promise<void> {
  const closed = once(server, "close");
  server.close();
  // A connection becomes idle once its open request is answered.
  const sweep = setInterval(() => server.closeIdleConnections(), sweepMs);
  const deadline = setTimeout(destroyAll, drainMs);
  await closed;
  clearInterval(sweep);
  clearTimeout(deadline);
}
