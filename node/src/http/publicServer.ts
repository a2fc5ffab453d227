/**
 * The plain HTTP/1.1 port for `PUBLIC_ROUTES` and for sealed calls, behind a gateway that ends TLS.
 *
 * The gateway gives a caller to the first member that accepts the connection. So the port is open only while this member
 * serves, and its connections end with it.
 *
 * Safety assumes: anyone can connect, including the host. So every caller is anonymous, and the router has no handler
 * that the client port would deny to a stranger.
 */

import type { IncomingMessage, Server, ServerResponse } from "node:http";
import { quoted } from "../errors.ts";
import { recordRefusal } from "../lib/loadLimits.ts";
import { trackRepeatedFailures } from "../runtime/lib/repeatedFailures.ts";
import { healthCheckEveryMs, tolerateFailures } from "../runtime/report/healthFile.ts";
import { createApp } from "./app.ts";
import { refuseAnchored } from "./etcd/anchored/header.ts";
import {
  acceptRequests,
  close,
  createListener,
  createRouteListener,
  type ListenerOptions,
  limitBody,
  listen,
  readProxyHeaders,
} from "./listener.ts";
import { createConnectionLimit } from "./load/connectionLimit.ts";
import type { Guard } from "./load/guard.ts";
import type { RateLimit } from "./load/rateLimit.ts";
import { createShed } from "./load/shed.ts";
import { createStreamLimit } from "./load/streamLimits.ts";
import type { PageCheck } from "./message/foreignPages.ts";
import { RequestError } from "./message/problem.ts";
import { assignRequestId } from "./message/requestId.ts";
import { sendRefusal } from "./requestChecks.ts";
import { logRequests } from "./requestLog.ts";
import type { AppOptions } from "./routes/endpoint.ts";
import { createPublicFilter } from "./routes/publicRoutes.ts";
import { sealedRoutes } from "./routes/table.ts";
import { createSealedServer } from "./sealedServer.ts";

export type PublicPort = {
  readonly port: number;
  readonly routes: readonly string[];
  readonly connectionsMax: number;
  /** How many of the connections may hold an open watch. The others remain for short calls. */
  readonly streamsMax: number;
};

type PublicOptions = AppOptions &
  ListenerOptions & {
    readonly host: string;
    readonly drainMs: number;
    readonly rateLimit: RateLimit | null;
    readonly checkPage: PageCheck;
    readonly logsRequests?: boolean;
  };

/**
 * How many connections may wait to be accepted. After a failover, all watches of another member arrive at once. In a long
 * queue each would wait until its client has given up, so none would ever be served. TCP repeats the attempts that do not fit.
 */
const backlog = 256;

/** No caller has credentials here, so a page gains nothing from its user's browser. */
const anyOrigin = { "access-control-allow-origin": "*", "access-control-expose-headers": "*" };

/** The wildcard does not cover `authorization`, so a browser never sends a token through the gateway. */
const preflight = {
  "access-control-allow-methods": "GET, HEAD, POST, PUT, PATCH, DELETE",
  "access-control-allow-headers": "*",
  "access-control-max-age": "600",
} as const;

/** @returns a function that closes the port for good, and resolves once its connections are closed */
export function servePublicRoutes(
  options: PublicOptions,
  guard: Guard,
  { port, routes, connectionsMax, streamsMax }: PublicPort,
): () => Promise<void> {
  const { limits, log, service } = options;
  const server = createListener(limits, () => false);
  server.maxConnections = connectionsMax;
  const admitStream = createStreamLimit(streamsMax);
  serveRequests(
    server,
    { ...options, admitStream, isPublic: true, refusalHeaders: anyOrigin },
    guard,
    routes,
  );
  const closeWaiting = readProxyHeaders(server, options);
  const failures = trackRepeatedFailures();
  const shouldListen = tolerateFailures(() => {
    const health = service.health();
    // These two hit all members at once, and anonymous calls succeed all the same.
    return health.ok || health.condition === "daemon" || health.condition === "chain";
  });

  async function setListening(isWanted: boolean): Promise<void> {
    if (isWanted === server.listening) return;
    if (isWanted) await listen(server, options.host, port, backlog);
    else {
      closeWaiting();
      await close(server, options.drainMs, () => server.closeAllConnections());
    }
    failures.reset();
    log.info({ port }, `the public port is ${isWanted ? "open" : "closed"}`);
  }

  server.on("error", ({ message: reason }) =>
    log[failures.chooseLevel("port")](
      { reason },
      "the public port failed; expected a free PUBLIC_PORT",
    ),
  );
  let changing = Promise.resolve();
  /** A failure is logged above, and the next check tries again. */
  function change(isWanted: boolean): Promise<void> {
    changing = changing.then(() => setListening(isWanted)).catch(() => undefined);
    return changing;
  }
  const timer = setInterval(() => change(shouldListen()), healthCheckEveryMs).unref();
  return () => {
    clearInterval(timer);
    return change(false);
  };
}

function serveRequests(
  server: Server,
  options: PublicOptions,
  guard: Guard,
  routes: readonly string[],
): void {
  const { limits, count, rateLimit, checkPage, sites = [] } = options;
  const app = createApp(options, createPublicFilter(routes));
  const serveSealed = sites.length === 0 ? null : createSealedServer(options);
  const routeRequest = createRouteListener(app);
  const shed = createShed(guard, options);
  const connections = acceptRequests(server, options, async (request, response) => {
    assignRequestId(request, response);
    if (allowAnyOrigin(request, response)) return;
    const isSealed =
      serveSealed !== null &&
      sealedRoutes.some(({ method, path }) => method === request.method && path === request.url);
    const refusal =
      refuseToken(request) ??
      refuseAnchored(request) ??
      (isSealed ? refuseOtherSite(request, sites) : await checkPage(request)) ??
      (await rateLimit?.check(request));
    if (refusal) return sendRefusal(response, refusal, count);
    if (!isSealed && shed(request, response)) return;
    limitBody(response, connections, options);
    if (isSealed) return serveSealed(response, connections);
    await routeRequest(request, response);
    connections.recordResponse(response.writableLength);
  });
  if (options.logsRequests === true) logRequests(server, app, options.log);
  const connectionLimit = createConnectionLimit(
    server.maxConnections,
    limits.firstRequestMs,
    count,
  );
  server.on("connection", (socket) => {
    connectionLimit.add(socket);
    connectionLimit.setBusyCheck(socket, () => connections.currentResponse(socket) !== null);
  });
  server.on("drop", () => {
    recordRefusal("connections");
    count("http_connections_dropped_total", { reason: "too-many" });
    connectionLimit.closeIdleConnections();
  });
}

/** @returns whether this was a preflight request, which is now answered */
function allowAnyOrigin({ method, headers }: IncomingMessage, response: ServerResponse): boolean {
  for (const [name, value] of Object.entries(anyOrigin)) response.setHeader(name, value);
  if (method !== "OPTIONS" || headers["access-control-request-method"] === undefined) return false;
  response.writeHead(204, preflight).end();
  return true;
}

function refuseOtherSite(
  { headers: { origin } }: IncomingMessage,
  sites: readonly string[],
): RequestError | null {
  if (origin === undefined || sites.includes(origin)) return null;
  const message = `expected a web page from one of SITES (${sites.join(", ")}), got one from ${quoted(origin)}`;
  return new RequestError({ code: "request.origin" }, message);
}

/** A token is valid at every member, and the gateway can read it. */
function refuseToken({ headers }: IncomingMessage): RequestError | null {
  if (headers.authorization === undefined) return null;
  const message =
    "Authorization: expected none under the public URL, because the gateway can read it; sign in through `dstack-cluster connect`";
  return new RequestError({ code: "request.invalid", name: "Authorization" }, message);
}
