/**
 * With LOG_LEVEL=debug, logs a line for each HTTP/1.1 request. The line shows the route's pattern, because paths and
 * queries contain keys.
 */
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Log } from "../runtime/ports.ts";
import { otherPath } from "./app.ts";
import { getRequestId } from "./message/requestId.ts";
import { normalizePath } from "./routes/endpoint.ts";
import { matchesPath } from "./routes/precedence.ts";

type Router = { readonly routes: readonly { readonly path: string }[] };

export function logRequests(server: Server, { routes }: Router, log: Log): void {
  const patterns = [...new Set(routes.map(({ path }) => path.replace(/:(\w+)/g, "{$1}")))];

  function findRoute(url: string): string {
    const path = normalizePath(url.split("?", 1)[0] ?? "");
    // Calls of etcd's API have lines of their own, with their methods.
    const [outsideRouter = otherPath] = /^\/(?:v3|livez|readyz|version)\b/.exec(path) ?? [];
    return patterns.find((pattern) => matchesPath(pattern, path)) ?? outsideRouter;
  }

  server.prependListener("request", (request: IncomingMessage, response: ServerResponse) => {
    const { method, url = "" } = request;
    const startedMs = performance.now();
    response.once("close", () => {
      const fields = {
        method,
        route: findRoute(url),
        status: response.headersSent ? response.statusCode : null,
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
