/**
 * Forwards TCP connections like dstack's gateway, which sits in front of every CVM. The real gateway routes by TLS server
 * name. This one has a port for each name: a route stands for an instance id, and an app route for the app id.
 */
import { createServer, type Socket } from "node:net";
import { type AppInstance, watchHealth } from "./gatewayHealth.ts";
import { type GatewayLimits, relay, socketOptions } from "./gatewayRelay.ts";
import type { Server } from "./listen.ts";

/** Connections to `port` are forwarded to `target`. Both ports are on this machine. */
type Route = { readonly port: number; readonly target: number };

export type GatewaySettings = GatewayLimits & {
  /** The ports of single CVMs. They are forwarded whatever the CVM's health. */
  readonly routes: readonly Route[];
  /** Routes with the same port are the instances of one app. A connection goes to one of the healthy ones. */
  readonly appRoutes: readonly (Route & AppInstance)[];
  /** Whether each forwarded connection begins with a PROXY header. */
  readonly sendsProxyHeader: boolean;
  /** How often the instances' health is checked. */
  readonly healthMs: number;
};

/** @returns one server per route, and then one per app; the servers are not listening yet */
export function gatewayServers(
  settings: GatewaySettings,
): readonly { readonly server: Server; readonly port: number }[] {
  // A route does not say which instance it belongs to, so all routes share one count.
  const callers = new Set<Socket>();
  const { sendsProxyHeader } = settings;

  function closeAllConnections(): void {
    for (const caller of callers) caller.destroy();
  }

  function createRouteServer(listRoutes: () => readonly Route[]) {
    const server = createServer(socketOptions, (caller) => {
      const targets = listRoutes().map(({ target }) => ({
        port: target,
        callers,
        sendsProxyHeader,
      }));
      relay(caller, targets, settings);
    });
    return Object.assign(server, { closeAllConnections });
  }

  const apps = Map.groupBy(settings.appRoutes, ({ port }) => port);
  return [
    ...settings.routes.map((route) => ({
      server: createRouteServer(() => [route]),
      port: route.port,
    })),
    ...[...apps].map(([port, instances]) => {
      const health = watchHealth(() => instances, settings.healthMs);
      const server = createRouteServer(() => health.selectEligible(instances));
      return { server: server.on("close", health.stop), port };
    }),
  ];
}
