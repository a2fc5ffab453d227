/**
 * Accepts the PROXY protocol on a server, so that limits and logs apply to a proxy's clients instead of the proxy.
 *
 * A connection from a listed proxy must begin with exactly one header, and no header is read from anybody else. The
 * header is never optional: behind a proxy that sends none, a client could send its own.
 *
 * Safety assumes: only proxies can connect from the listed networks, and they send a header on every connection.
 */
import type { Server, Socket } from "node:net";
import { createNetworkMatcher } from "./addresses.ts";
import { parseProxyHeader } from "./proxyHeader.ts";

export type ProxyProtocolOptions = {
  /** The proxies' addresses, and networks such as 10.0.0.0/8. */
  readonly proxies: readonly string[];
  /** Called for each connection that is closed because of its header. */
  readonly onRefused: (proxy: string, reason: string) => void;
  /** Maximum number of connections that wait for their header. The oldest is closed to make room. */
  readonly waitingMax?: number;
};

/** A proxy sends the header as soon as it has connected. This leaves time for a lost packet. */
export const proxyHeaderMs = 3_000;

/** The clients of open connections. The key identifies a TCP connection, and also a TLS socket on top of it. */
const clientsByConnection = new Map<string, string>();
/** Saves the lookup for each request, and keeps the address after the socket has closed. */
const clientsBySocket = new WeakMap<Socket, string>();

/**
 * Delays the server's current connection listeners until a connection's header has been read.
 *
 * @returns a function that closes the connections that still wait for their header
 */
export function acceptProxyProtocol(
  server: Server,
  { proxies, onRefused, waitingMax = 1_024 }: ProxyProtocolOptions,
): () => void {
  if (proxies.length === 0) return () => undefined;
  const isProxy = createNetworkMatcher(proxies);
  const waiting = new Set<Socket>();
  const listeners = server.listeners("connection");

  function serve(socket: Socket): void {
    for (const listener of listeners) listener.call(server, socket);
  }

  function refuse(socket: Socket, reason: string): void {
    waiting.delete(socket);
    onRefused(socket.remoteAddress ?? "?", reason);
    // After a normal close, dstack's gateway would count the connection until its caller closes too.
    socket.resetAndDestroy();
  }

  server.removeAllListeners("connection");
  server.on("connection", async (socket) => {
    if (!isProxy(socket.remoteAddress ?? "")) return serve(socket);
    const [oldest] = waiting;
    if (oldest !== undefined && waiting.size >= waitingMax) {
      refuse(oldest, "too many connections wait for their PROXY header");
    }
    waiting.add(socket);
    const client = await readClient(socket, (reason) => refuse(socket, reason));
    waiting.delete(socket);
    if (socket.destroyed) return;
    if (client !== null) recordClient(socket, client);
    serve(socket);
  });
  return () => {
    for (const socket of waiting) socket.destroy();
  };
}

/** The address that the connection's PROXY header named, or else the address of its other end. */
export function getRemoteAddress(socket: Socket): string | undefined {
  const known = clientsBySocket.get(socket);
  if (known !== undefined) return known;
  if (clientsByConnection.size === 0) return socket.remoteAddress;
  const address = clientsByConnection.get(connectionKey(socket)) ?? socket.remoteAddress;
  if (address !== undefined) clientsBySocket.set(socket, address);
  return address;
}

/**
 * Consumes the header, and leaves the bytes after it in the socket.
 *
 * @returns null if the header names no client, or if the socket was closed
 */
function readClient(socket: Socket, refuse: (reason: string) => void): Promise<string | null> {
  const { promise, resolve } = Promise.withResolvers<string | null>();
  const timer = setTimeout(refuse, proxyHeaderMs, `no PROXY header within ${proxyHeaderMs} ms`);
  // A proxy that hangs up has done nothing wrong: the gateway connects to several members, and keeps one connection.
  const destroy = () => socket.destroy();
  const onClose = () => finish(null);
  let received = Buffer.alloc(0);

  function onReadable(): void {
    const piece: Buffer | null = socket.read();
    if (piece === null) return;
    received = Buffer.concat([received, piece]);
    const header = parseProxyHeader(received);
    if (header.kind === "invalid") refuse(header.reason);
    if (header.kind !== "header") return;
    socket.unshift(received.subarray(header.bytes));
    finish(header.client);
  }

  function finish(client: string | null): void {
    clearTimeout(timer);
    socket.off("readable", onReadable).off("end", destroy).off("close", onClose);
    // The stream notices only in the next tick that its listener is gone. Until then a new one would get no event.
    process.nextTick(resolve, client);
  }

  socket.on("readable", onReadable).on("end", destroy).on("error", destroy).on("close", onClose);
  return promise;
}

function recordClient(socket: Socket, client: string): void {
  const key = connectionKey(socket);
  clientsByConnection.set(key, client);
  clientsBySocket.set(socket, client);
  socket.once("close", () => clientsByConnection.delete(key));
}

function connectionKey({ remoteAddress, remotePort, localAddress, localPort }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;
}
