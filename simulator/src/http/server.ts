/** The HTTP server of one instance. It routes each request to a method, and sends the method's result. */
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import type { Logger } from "pino";
import type { Instance } from "../instance.ts";
import { guestMethod } from "../methods/guest.ts";
import { updateTdxModule } from "../methods/host.ts";
import type { Method } from "../methods/method.ts";
import { tappdMethod } from "../methods/tappd.ts";
import { RefusedRequest } from "../refusal.ts";
import { readBody } from "./body.ts";
import { jsonFields, queryFields } from "./fields.ts";
import { rawRefusal, sendNotFound, sendRefusal, sendResult } from "./response.ts";

/** Which of the two services a listener serves. Their paths do not collide. */
export type Service = "guest" | "tappd";

const timeouts = {
  requestTimeout: 30_000,
  /** The real agent keeps an idle connection open for this long. */
  keepAliveTimeout: 10_000,
};

export function createAgentServer(
  instance: Instance,
  services: readonly Service[],
  logger: Logger,
): Server {
  const latestResponses = new WeakMap<Duplex, ServerResponse>();
  const server = createServer(timeouts, (request, response) => {
    latestResponses.set(request.socket, response);
    serve(request, response).catch((error: unknown) => {
      logger.debug({ err: error, instance: instance.name }, "connection lost before the response");
      response.destroy();
    });
  });
  server.on("clientError", (error: NodeJS.ErrnoException, socket) => {
    // Extra bytes arrived after a complete request, for example from a client that counts characters instead of bytes.
    // That request still gets its response, and then the connection is closed.
    const pending = latestResponses.get(socket);
    if (pending?.req.complete && !pending.writableFinished) {
      pending.once("finish", () => socket.end());
      return;
    }
    logger.info({ instance: instance.name, reason: error.message }, "refused");
    if (socket.writable) socket.end(rawRefusal(`invalid HTTP request: ${error.message}`));
    else socket.destroy();
  });
  server.on("error", (error) => logger.error({ err: error, instance: instance.name }, "listener"));
  return server;

  async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const path = parsePath(request);
    try {
      const body = await readBody(request);
      const method = route(instance, services, request.method, path);
      if (method === null) return sendNotFound(response);
      const isQuery = request.method === "GET";
      const fields = isQuery ? queryFields(parseQuery(request)) : jsonFields(body);
      sendResult(response, await method(instance, fields));
      logger.debug({ instance: instance.name, path }, "responded");
    } catch (error) {
      if (!request.complete) throw error;
      sendRefusal(response, logFailure(error, path));
    }
  }

  function logFailure(error: unknown, path: string): string {
    const message = error instanceof Error ? error.message : String(error);
    const isExpected = error instanceof RefusedRequest;
    if (isExpected) logger.info({ instance: instance.name, path, reason: message }, "refused");
    else logger.error({ instance: instance.name, path, err: error }, "a method failed");
    return message;
  }
}

/**
 * @returns `null` if no service is mounted on the path
 * @throws RefusedRequest for a method that the service does not have
 */
function route(
  instance: Instance,
  services: readonly Service[],
  verb: string | undefined,
  path: string,
): Method | null {
  if (verb !== "GET" && verb !== "POST") return null;
  if (path === "/host/UpdateTdxModule") return updateTdxModule;
  const guestName = /^\/([^/]+)$/.exec(path)?.[1];
  const tappdName = /^\/prpc\/([^/]+)$/.exec(path)?.[1];
  if (guestName !== undefined && services.includes("guest")) {
    return guestMethod(guestName, instance.app.settings.agentVersion);
  }
  if (tappdName !== undefined && services.includes("tappd")) {
    return tappdMethod(tappdName, instance.app.settings.agentVersion);
  }
  return null;
}

/** The decoded path. A malformed path becomes `/`, which no service handles. */
function parsePath(request: IncomingMessage): string {
  const [path = "/"] = (request.url ?? "/").split("?", 1);
  try {
    return decodeURIComponent(path);
  } catch {
    return "/";
  }
}

function parseQuery(request: IncomingMessage): URLSearchParams {
  const target = request.url ?? "/";
  const start = target.indexOf("?");
  return new URLSearchParams(start < 0 ? "" : target.slice(start + 1));
}
