/**
 * A proxy between nodes. Each node advertises a port of this proxy and listens on a different port, so all traffic
 * between two nodes passes through a link that can be cut, slowed or made lossy.
 */
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { createLink, type Link } from "./link.ts";
import { pipe } from "./pipe.ts";

/** Nodes are identified by whole numbers of the caller's choice. */
export type PeerProxyOptions = {
  readonly host: string;
  /** The number of initial nodes. They are numbered from 0, and each gets a free port. */
  readonly count: number;
  readonly getBackendPort: (node: number) => number;
  /** Returns the node that opened the connection with these ports, or null if it is not a node. */
  readonly findSourceNode: (ports: {
    readonly local: number;
    readonly remote: number;
  }) => number | null;
};

export type PeerProxy = {
  /** The ports that the initial nodes advertise. */
  readonly ports: readonly number[];
  /** Adds a node, which advertises that port. */
  open(node: number, port: number): Promise<void>;
  link(from: number, to: number): Link;
  /** Resets every connection between the two nodes. */
  reset(a: number, b: number): void;
  close(): Promise<void>;
};

type Connection = { readonly a: number; readonly b: number; readonly sockets: readonly Socket[] };

export async function startPeerProxy(options: PeerProxyOptions): Promise<PeerProxy> {
  const { count, host } = options;
  const links = new Map<string, Link>();
  const connections = new Set<Connection>();
  const servers = Array.from({ length: count }, (_, to) => proxyTo(to));

  function proxyTo(to: number): Server {
    return createServer({ noDelay: true, allowHalfOpen: true }, (socket) => accept(socket, to));
  }

  function link(from: number, to: number): Link {
    const linkKey = `${from} to ${to}`;
    return links.getOrInsertComputed(linkKey, () => createLink());
  }

  function accept(socket: Socket, to: number): void {
    socket.on("error", () => undefined);
    const ports = { local: socket.remotePort ?? 0, remote: socket.localPort ?? 0 };
    const from = options.findSourceNode(ports);
    // Reject a connection whose client is not a node, or has already exited.
    if (from === null) {
      socket.destroy();
      return;
    }
    forwardConnection({ socket, from, to });
  }

  function forwardConnection({
    socket,
    from,
    to,
  }: {
    socket: Socket;
    from: number;
    to: number;
  }): void {
    const upstream = connect({
      host,
      port: options.getBackendPort(to),
      noDelay: true,
      allowHalfOpen: true,
    });
    upstream.on("error", () => undefined);
    const connection = { a: from, b: to, sockets: [socket, upstream] };
    connections.add(connection);
    upstream.on("close", () => connections.delete(connection));
    pipe(socket, upstream, link(from, to), freeChunk);
    pipe(upstream, socket, link(to, from), freeChunk);
  }

  const ports = await Promise.all(servers.map((server) => listen(server, host)));
  return {
    ports,
    async open(node, port) {
      const server = proxyTo(node);
      await listen(server, host, port);
      servers.push(server);
    },
    link,
    reset(a, b) {
      for (const connection of connections) {
        const isBetweenNodes =
          (connection.a === a && connection.b === b) || (connection.a === b && connection.b === a);
        if (isBetweenNodes) for (const end of connection.sockets) end.resetAndDestroy();
      }
    },
    async close() {
      for (const { sockets: ends } of connections) for (const end of ends) end.destroy();
      await Promise.all(servers.map(closeServer));
    },
  };
}

/**
 * Each read of a socket has its own memory. V8 starts a full garbage collection for every 64 MiB of it that is not
 * freed, which would take a third of the proxy's time under large writes.
 */
function freeChunk({ buffer, length }: Buffer): void {
  if (buffer instanceof ArrayBuffer && buffer.byteLength === length) buffer.transfer(0);
}

export async function listen(server: Server, host: string, port = 0): Promise<number> {
  server.listen(port, host);
  await once(server, "listening");
  const address = server.address();
  return typeof address === "object" && address !== null ? address.port : 0;
}

async function closeServer(server: Server): Promise<void> {
  const closed = once(server, "close");
  server.close();
  await closed;
}
