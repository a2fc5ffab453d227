/**
 * With LOG_LEVEL=debug, logs a line for each HTTP/1.1 request. The line shows the route's pattern, because paths and
 * queries contain keys.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Log } from "../runtime/ports.ts";
import { otherPath } from "./app.ts";
import { refusedStatusHeader } from "./message/eventSourceRetry.ts";
import { getRequestId } from "./message/requestId.ts";
import { normalizePath } from "./routes/endpoint.ts";
import { byPrecedence, matchesPath } from "./routes/precedence.ts";
import { directRoutes, sealedRoutes } from "./routes/table.ts";

type Router = { readonly routes: readonly { readonly path: string }[] };

export function logRequests(server: Server, { routes }: Router, log: Log): void {
  const patterns = [...routes, ...directRoutes, ...sealedRoutes]
    .map(({ path }) => ({ path: path.replace(/:(\w+)/g, "{$1}") }))
    .toSorted(byPrecedence);

  function findRoute(url: string): string {
    const path = normalizePath(url.split("?", 1)[0] ?? "");
    return patterns.find((pattern) => matchesPath(pattern.path, path))?.path ?? otherPath;
  }

  server.prependListener("request", (request: IncomingMessage, response: ServerResponse) => {
    const { method, url = "" } = request;
    const startedMs = performance.now();
    response.once("close", () => {
      const status = Number(response.getHeader(refusedStatusHeader) ?? response.statusCode);
      const fields = {
        method,
        route: findRoute(url),
        status: response.headersSent ? status : null,
        ms: Math.round(performance.now() - startedMs),
        requestId: getRequestId(response),
      };
      log.debug(
        fields,
        response.writableFinished ? "a request was completed" : "a request was aborted",
      );
    });
  });
}
