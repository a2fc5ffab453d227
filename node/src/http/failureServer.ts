/** Takes the place of a node that cannot start. It serves the log to root, and returns the reason for all other requests. */
import { once } from "node:events";
import { createServer, type Server } from "node:https";
import { getRequestListener } from "@hono/node-server";
import { Hono } from "hono";
import { acceptProxyProtocol } from "../runtime/network/proxyProtocol.ts";
import type { ExitReport, MemberLog } from "../runtime/report/memberLog.ts";
import { problemResponse, RequestError } from "./message/problem.ts";
import type { HttpResponse } from "./message/response.ts";
import type { Bindings } from "./routes/endpoint.ts";
import { logRoutes } from "./routes/logRoutes.ts";
import type { ServerTls } from "./tls.ts";

export type FailureServerOptions = {
  readonly host: string;
  readonly port: number;
  readonly proxyProtocolFrom: readonly string[];
  readonly tls: Pick<ServerTls, "certificate" | "privateKey">;
  readonly startFailure: ExitReport;
  readonly memberLog: MemberLog;
};

const connectionsMax = 256;
const idleMs = 15_000;

/** @throws the system's error if the port cannot be used */
export async function startFailureServer(options: FailureServerOptions): Promise<Server> {
  const { host, port, tls, startFailure } = options;
  const app = new Hono<Bindings>();
  for (const { method, path, handle } of logRoutes)
    app.on(method, path, async (context) => toResponse(await handle(options, context)));
  const failure = new RequestError(
    { code: "node.unhealthy", details: { startFailure } },
    `the node cannot start: ${startFailure.reason}`,
  );
  app.notFound(() => toResponse(problemResponse(failure)));
  app.onError((error) => toResponse(problemResponse(error)));
  const server = createServer(
    {
      cert: tls.certificate,
      key: tls.privateKey.export({ type: "pkcs8", format: "pem" }),
      minVersion: "TLSv1.3",
      handshakeTimeout: idleMs,
    },
    getRequestListener(app.fetch, { overrideGlobalObjects: false }),
  );
  server.maxConnections = connectionsMax;
  server.setTimeout(idleMs).on("error", () => undefined);
  acceptProxyProtocol(server, { proxies: options.proxyProtocolFrom, onRefused: () => undefined });
  await once(server.listen(port, host), "listening");
  return server;
}

/** No connection is kept, because the node takes the port over for its next attempt. */
function toResponse({ status, type, headers, body }: HttpResponse): Response {
  return new Response(body, {
    status,
    headers: { ...headers, "content-type": type, connection: "close" },
  });
}
