/** Forwards TCP connections within the limits of dstack's gateway, which sits in front of every CVM. */
import { connect, createServer, type Socket } from "node:net";
import type { Server } from "./listen.ts";

export type GatewaySettings = {
  /** The ports of one CVM. Connections to `port` are forwarded to `target`. Both ports are on this machine. */
  readonly routes: readonly { readonly port: number; readonly target: number }[];
  /** Every connection ends after this time, however busy it is. */
  readonly totalMs: number;
  readonly idleMs: number;
  /** The connection limit for all routes together. */
  readonly connectionsMax: number;
};

export const gatewayHost = "127.0.0.1";
/** The defaults of `gateway.toml` since dstack 0.5.8. */
export const gatewayLimits = { totalMs: 5 * 3_600_000, idleMs: 600_000, connectionsMax: 2_000 };

/** @returns one server per route; the servers are not listening yet */
export function gatewayServers(
  settings: GatewaySettings,
): readonly { readonly server: Server; readonly port: number }[] {
  const clients = new Set<Socket>();

  function forward(client: Socket, target: number): void {
    if (clients.size >= settings.connectionsMax) {
      client.destroy();
      return;
    }
    clients.add(client);
    const upstream = connect({
      host: gatewayHost,
      port: target,
      noDelay: true,
      allowHalfOpen: true,
    });
    const lifetimeTimer = setTimeout(disconnect, settings.totalMs);
    function disconnect(): void {
      clearTimeout(lifetimeTimer);
      clients.delete(client);
      client.destroy();
      upstream.destroy();
    }
    client.setTimeout(settings.idleMs, disconnect).on("error", disconnect).on("close", disconnect);
    client.pipe(upstream.on("error", disconnect)).pipe(client);
  }

  function closeAllConnections(): void {
    for (const client of clients) client.destroy();
  }

  return settings.routes.map(({ port, target }) => {
    const options = { noDelay: true, allowHalfOpen: true };
    const server = createServer(options, (client) => forward(client, target));
    return { server: Object.assign(server, { closeAllConnections }), port };
  });
}
