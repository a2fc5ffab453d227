/** Listens on the ports at which local connections enter streams (the entrances). */
import { createServer, type Server } from "node:net";
import type { Address, StreamListener, StreamListeners } from "../../framework/streams.ts";
import type { Rejections } from "../rejections.ts";
import { reset } from "./ends.ts";
import type { Streams } from "./streams.ts";

export function createStreamListeners(
  streams: Pick<Streams, "pass">,
  logFailure: Rejections["logFailure"],
): StreamListeners {
  const servers = new Map<string, Server>();
  let entrances = new Map<string, StreamListener>();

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
        logFailure("listening for streams", address, error.message);
        if (!server.listening && servers.get(address) === server) servers.delete(address);
        resolve();
      });
      server.on("close", resolve).listen({ host, port }, resolve);
    });
  }

  return {
    async set(configured) {
      entrances = new Map(
        configured.map((listener) => [`${listener.host}:${listener.port}`, listener]),
      );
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
