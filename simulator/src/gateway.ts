/**
 * Forwards TCP connections like dstack's gateway, which sits in front of every CVM. The real gateway routes by TLS server
 * name. This one has a port for each name: a route stands for an instance id, and an app route for the app id.
 */
import { connect, createServer, type Socket } from "node:net";
import { type AppInstance, watchHealth } from "./gatewayHealth.ts";
import type { Server } from "./listen.ts";

/** Connections to `port` are forwarded to `target`. Both ports are on this machine. */
type Route = { readonly port: number; readonly target: number };

export type GatewaySettings = {
  /** The ports of single CVMs. They are forwarded whatever the CVM's health. */
  readonly routes: readonly Route[];
  /** Routes with the same port are the instances of one app. A connection goes to one of the healthy ones. */
  readonly appRoutes: readonly (Route & AppInstance)[];
  /** Whether each forwarded connection begins with a PROXY header. */
  readonly sendsProxyHeader: boolean;
  /** How often the instances' health is checked. */
  readonly healthMs: number;
  /** Every connection ends after this time, however busy it is. */
  readonly totalMs: number;
  readonly idleMs: number;
  /** The connection limit for all routes together. */
  readonly connectionsMax: number;
};

export const gatewayHost = "127.0.0.1";
/** The defaults of `gateway.toml`. */
export const gatewayLimits = {
  totalMs: 5 * 3_600_000,
  idleMs: 600_000,
  connectionsMax: 2_000,
  healthMs: 5_000,
};

/** @returns one server per route, and then one per app; the servers are not listening yet */
export function gatewayServers(
  settings: GatewaySettings,
): readonly { readonly server: Server; readonly port: number }[] {
  const clients = new Set<Socket>();

  function forward(client: Socket, targets: readonly number[]): void {
    if (clients.size >= settings.connectionsMax) {
      client.destroy();
      return;
    }
    clients.add(client);
    const header = settings.sendsProxyHeader ? encodeProxyHeader(client) : Buffer.of();
    // The instances race, and the first to accept gets the client.
    const upstreams = new Set(
      targets.map((port) =>
        connect({ host: gatewayHost, port, noDelay: true, allowHalfOpen: true }),
      ),
    );
    const lifetimeTimer = setTimeout(disconnect, settings.totalMs);
    function disconnect(): void {
      clearTimeout(lifetimeTimer);
      clients.delete(client);
      for (const socket of [client, ...upstreams]) socket.destroy();
    }
    client.setTimeout(settings.idleMs, disconnect).on("error", disconnect).on("close", disconnect);
    for (const upstream of upstreams) {
      upstream.on("error", () => {
        upstreams.delete(upstream);
        if (upstreams.size === 0) disconnect();
      });
      upstream.once("connect", () => {
        upstreams.delete(upstream);
        for (const loser of upstreams) loser.destroy();
        upstreams.clear();
        upstreams.add(upstream);
        upstream.write(header);
        client.pipe(upstream).pipe(client);
      });
    }
  }

  function closeAllConnections(): void {
    for (const client of clients) client.destroy();
  }

  function createRouteServer(listTargets: () => readonly number[]) {
    const options = { noDelay: true, allowHalfOpen: true };
    const server = createServer(options, (client) => forward(client, listTargets()));
    return Object.assign(server, { closeAllConnections });
  }

  const apps = Map.groupBy(settings.appRoutes, ({ port }) => port);
  return [
    ...settings.routes.map(({ port, target }) => ({
      server: createRouteServer(() => [target]),
      port,
    })),
    ...[...apps].map(([port, instances]) => {
      const health = watchHealth(instances, settings.healthMs);
      return { server: createRouteServer(health.listTargets).on("close", health.stop), port };
    }),
  ];
}

/** Version 2, for TCP over IPv4, since the gateway listens only on an IPv4 address. */
function encodeProxyHeader(client: Socket): Buffer {
  const { remoteAddress = gatewayHost, remotePort = 0, localPort = 0 } = client;
  const addresses = `${remoteAddress}.${gatewayHost}`.split(".").map(Number);
  const ports = Buffer.alloc(4);
  ports.writeUInt16BE(remotePort, 0);
  ports.writeUInt16BE(localPort, 2);
  const signature = Buffer.from("\r\n\r\n\0\r\nQUIT\n");
  return Buffer.concat([signature, Buffer.of(0x21, 0x11, 0, 12, ...addresses), ports]);
}
