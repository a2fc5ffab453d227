/** Servers on a free port of 127.0.0.1. They are closed when the test ends. */
import { once } from "node:events";
import { createServer, type Server as HttpServer, type RequestListener } from "node:http";
import type { AddressInfo, Server } from "node:net";
import { onTestFinished } from "vitest";

/** @returns the server's port */
export async function listenLocally(server: Server | HttpServer): Promise<number> {
  onTestFinished(() => {
    if ("closeAllConnections" in server) server.closeAllConnections();
    server.close();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return portOf(server);
}

/** @returns the URL of an HTTP server that answers with `listener` */
export async function serveHttp(listener: RequestListener): Promise<string> {
  return `http://127.0.0.1:${await listenLocally(createServer(listener))}`;
}

export function portOf(server: Server): number {
  return (server.address() as AddressInfo).port;
}
