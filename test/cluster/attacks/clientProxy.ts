/** A host between clients and a node. It relays bytes, or terminates TLS and answers in the node's name. */
import { once } from "node:events";
import { createServer as createHttps, request as requestHttps } from "node:https";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import type { TlsIdentity } from "../../../node/src/transport/identity.ts";

export type Behaviour = {
  /** How many connections are relayed unchanged. TLS is terminated on later ones. */
  readonly relayed: number;
  /** Changes the node's responses where TLS is terminated. */
  readonly change: (answer: string) => string;
};

export type ClientProxy = {
  readonly url: string;
  /** Applies from now on. */
  behave(behaviour: Behaviour): void;
  /** The bytes that clients sent on relayed connections, in order. */
  recorded(): readonly Buffer[];
  /** The requests that it could read. */
  readonly read: string[];
  stop(): Promise<void>;
};

/** @param port the node's port */
export async function startClientProxy(port: number, identity: TlsIdentity): Promise<ClientProxy> {
  const sockets = new Set<Socket>();
  const recordings: Buffer[][] = [];
  const read: string[] = [];
  let behaviour: Behaviour = { relayed: Number.POSITIVE_INFINITY, change: (answer) => answer };
  let connectionCount = 0;

  const impostor = createHttps(
    {
      cert: identity.certificate,
      key: identity.privateKey.export({ type: "pkcs8", format: "pem" }),
    },
    async (incoming, response) => {
      const { method, url: path } = incoming;
      read.push(`${method} ${path}`);
      const target = { host: "127.0.0.1", port, method, path, rejectUnauthorized: false };
      const upstream = requestHttps({ ...target, agent: false });
      upstream.end(await text(incoming));
      try {
        const [answer] = await once(upstream, "response");
        response.writeHead(answer.statusCode).end(behaviour.change(await text(answer)));
      } catch {
        // The node is down, and clients may still ask for it.
        response.destroy();
      }
    },
  );

  const track = (socket: Socket): Socket => {
    sockets.add(socket);
    return socket.on("error", () => undefined).on("close", () => sockets.delete(socket));
  };
  const server = createServer((client) => {
    track(client);
    connectionCount += 1;
    if (connectionCount > behaviour.relayed) {
      impostor.emit("connection", client);
      return;
    }
    const recording: Buffer[] = [];
    recordings.push(recording);
    client.on("data", (bytes: Buffer) => recording.push(bytes));
    client.pipe(track(connect(port, "127.0.0.1"))).pipe(client);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    behave(next) {
      behaviour = next;
      connectionCount = 0;
    },
    recorded: () => recordings.map((pieces) => Buffer.concat(pieces)),
    read,
    async stop() {
      server.close();
      for (const socket of sockets) socket.destroy();
      await once(server, "close");
    },
  };
}
