/** Like dstack's gateway, this passes a TLS connection through to the CVM that its server name leads to. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { host } from "../../clusterAccess/ports.ts";
import type { Link } from "../network/link.ts";
import { pipe } from "../network/pipe.ts";

export type Gateway = {
  readonly port: number;
  /** The ports on this machine, by server name. */
  readonly routes: Map<string, number>;
  close(): void;
};

/** @returns the links to and from the CVM's port, or null if no fault can affect this connection */
export type FindLinks = (client: Socket, port: number) => readonly [Link, Link] | null;

export async function startGateway(findLinks: FindLinks): Promise<Gateway> {
  const routes = new Map<string, number>();
  const sockets = new Set<Socket>();
  const track = (socket: Socket) => {
    sockets.add(socket.setNoDelay());
    return socket.on("error", () => undefined).once("close", () => sockets.delete(socket));
  };
  const server = createServer((client) => {
    track(client).once("data", (hello: Buffer) => {
      // The name is not encrypted, and on loopback the whole first message arrives at once.
      const [name = ""] =
        /[0-9a-f]{40}-\d+s\.[a-z0-9.-]+\.localhost/.exec(hello.toString("latin1")) ?? [];
      const port = routes.get(name);
      if (port === undefined) return client.destroy();
      const cvm = track(connect({ host, port }));
      const links = findLinks(client, port);
      if (links !== null) {
        client.pause().unshift(hello);
        pipe(client, cvm, links[0]);
        pipe(cvm, client, links[1]);
        return client.resume();
      }
      cvm.once("close", () => client.end()).write(hello);
      return client
        .once("close", () => cvm.destroy())
        .pipe(cvm)
        .pipe(client);
    });
  });
  await once(server.listen(0, host), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    routes,
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
