/** Forwards TCP connections within the limits of dstack's gateway, which sits in front of every CVM. */
import { connect, createServer, type Socket } from "node:net";
import type { Server } from "./listen.ts";

export type GatewaySettings = {
  /** The ports of one CVM: `port` leads to `target`, both on this machine. */
  readonly routes: readonly { readonly port: number; readonly target: number }[];
  /** Every connection ends after this time, however busy it is. */
  readonly totalMs: number;
  readonly idleMs: number;
  /** Over all routes. */
  readonly connectionsMax: number;
};

export const gatewayHost = "127.0.0.1";
/** The defaults of `gateway.toml` since dstack 0.5.8. */
export const gatewayLimits = { totalMs: 5 * 3_600_000, idleMs: 600_000, connectionsMax: 2_000 };

/** @returns a server for each route, which does not listen yet */
export function gatewayServers(
  settings: GatewaySettings,
): readonly { readonly server: Server; readonly port: number }[] {
  const callers = new Set<Socket>();

  function forward(caller: Socket, target: number): void {
    if (callers.size >= settings.connectionsMax) {
      caller.destroy();
      return;
    }
    callers.add(caller);
    const upstream = connect({
      host: gatewayHost,
      port: target,
      noDelay: true,
      allowHalfOpen: true,
    });
    const total = setTimeout(hangUp, settings.totalMs);
    function hangUp(): void {
      clearTimeout(total);
      callers.delete(caller);
      caller.destroy();
      upstream.destroy();
    }
    caller.setTimeout(settings.idleMs, hangUp).on("error", hangUp).on("close", hangUp);
    caller.pipe(upstream.on("error", hangUp)).pipe(caller);
  }

  function closeAllConnections(): void {
    for (const caller of callers) caller.destroy();
  }

  return settings.routes.map(({ port, target }) => {
    const options = { noDelay: true, allowHalfOpen: true };
    const server = createServer(options, (caller) => forward(caller, target));
    return { server: Object.assign(server, { closeAllConnections }), port };
  });
}
