/** A server on a free port of the loopback, and raw connections to it, with TLS if that is on. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { onTestFinished } from "vitest";
import { term } from "../../../node/src/consensus/state/ids.ts";
import { type HttpOptions, startHttp } from "../../../node/src/http/server.ts";
import type { ServerTls } from "../../../node/src/http/tls.ts";
import type { NodeApi } from "../../../node/src/runtime/nodeApi.ts";
import { fixture } from "./fixture.ts";

export const host = "127.0.0.1";
let tls: ServerTls | null = null;

/** Sets the TLS of servers that start from now on; null for none. */
export function setServerTls(serverTls: ServerTls | null): void {
  tls = serverTls;
}

/** The server ends with the test. */
export async function start(overrides: Partial<NodeApi> = {}, options: Partial<HttpOptions> = {}) {
  const appOptions = fixture(overrides);
  const server = await startHttp({ ...appOptions, host, port: 0, tls, drainMs: 2_000, ...options });
  const sockets: Socket[] = [];
  onTestFinished(async () => {
    for (const socket of sockets) socket.destroy();
    await server.close();
  });
  const open = async (): Promise<Socket> => {
    const socket =
      tls === null
        ? connect(server.port, host)
        : connectTls({ port: server.port, host, rejectUnauthorized: false });
    sockets.push(socket);
    // Some of these tests are about refused or cut connections.
    socket.on("error", () => {});
    await new Promise((resolve) => {
      socket.once(tls === null ? "connect" : "secureConnect", resolve);
      socket.once("close", resolve);
    });
    return socket;
  };
  return { ...appOptions, server, open };
}

/** Everything that the server sends until it closes the connection. */
export async function readUntilClosed(socket: Socket): Promise<string> {
  let text = "";
  socket.setEncoding("latin1").on("data", (piece) => {
    text += piece;
  });
  // TLS reports a close during the handshake as an error. Here it counts as a normal close.
  if (!socket.closed) await new Promise((resolve) => socket.once("close", resolve));
  return text;
}

/** Reads the next response on a connection that stays open. */
export async function nextResponse(socket: Socket): Promise<string> {
  let text = "";
  for (;;) {
    const [piece] = await once(socket, "data");
    text += String(piece);
    const [head = "", body] = text.split("\r\n\r\n", 2);
    const length = Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0);
    if (body !== undefined && body.length >= length) return text;
  }
}

export const increment = (target: string, headers: readonly string[] = [], body = ""): string =>
  [
    `POST ${target} HTTP/1.1`,
    "host: node",
    ...headers,
    ...(body === "" ? [] : [`content-length: ${Buffer.byteLength(body)}`]),
    "",
    body,
  ].join("\r\n");
export const json = "content-type: application/json";

/** A service whose commands wait until they are released. */
export function createBlockingService() {
  const waiting: (() => void)[] = [];
  const arrived = Promise.withResolvers<void>();
  const service: Partial<NodeApi> = {
    command: () => {
      arrived.resolve();
      return new Promise((resolve) => {
        waiting.push(() => resolve({ index: 2, term: term(1), result: '200{"value":1}' }));
      });
    },
  };
  const letGo = (): void => {
    for (const release of waiting) release();
  };
  return { service, arrived: arrived.promise, letGo };
}
