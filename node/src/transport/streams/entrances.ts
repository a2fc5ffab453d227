/** The ports at which connections enter streams. */
import { createServer, type Server } from "node:net";
import type { Rejections } from "../rejections.ts";
import { reset } from "./ends.ts";
import type { Address, Route, Streams } from "./streams.ts";

export type Entrance = Address & {
  readonly name: string;
  /** Asked for each connection: where it may go, the best first. */
  routes(): readonly Route[];
  /** A connection without traffic is reset after this time. Unset: never. */
  readonly idleMsMax?: number;
};

export type Entrances = {
  /** Listens at these and closes the others, whose streams go on. Addresses that were taken are tried again. */
  set(wanted: readonly Entrance[]): Promise<void>;
};

export function createEntrances(
  streams: Pick<Streams, "pass">,
  failed: Rejections["failed"],
): Entrances {
  const servers = new Map<string, Server>();
  let entrances = new Map<string, Entrance>();

  function listen(address: string, { host, port }: Address): Promise<void> {
    const options = { allowHalfOpen: true, pauseOnConnect: true, noDelay: true, keepAlive: true };
    const server = createServer(options, (socket) => {
      const entrance = entrances.get(address);
      if (entrance === undefined) return reset(socket);
      socket.setTimeout(entrance.idleMsMax ?? 0, () => reset(socket));
      void streams.pass(socket, entrance.name, entrance.routes());
    });
    servers.set(address, server);
    return new Promise((resolve) => {
      server.on("error", (error) => {
        failed("listening for streams", address, error.message);
        if (!server.listening && servers.get(address) === server) servers.delete(address);
        resolve();
      });
      server.on("close", resolve).listen({ host, port }, resolve);
    });
  }

  return {
    async set(wanted) {
      entrances = new Map(wanted.map((each) => [`${each.host}:${each.port}`, each]));
      for (const [address, server] of servers) {
        if (entrances.has(address)) continue;
        servers.delete(address);
        server.close();
      }
      const missing = [...entrances].filter(([address]) => !servers.has(address));
      await Promise.all(missing.map(([address, entrance]) => listen(address, entrance)));
    },
  };
}
