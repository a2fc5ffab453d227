/**
 * Finds the client address to which limits apply: the connection's remote address, or the address that a trusted proxy
 * reports.
 *
 * Each proxy appends the address that it saw to `X-Forwarded-For`. A client can write anything in front of that, so the
 * list is read from its end, and only as long as the last address belongs to a trusted proxy.
 */
import type { IncomingMessage } from "node:http";
import { isIP, SocketAddress } from "node:net";
import { createNetworkMatcher, ipFamily, toClientNetwork } from "../runtime/network/addresses.ts";
import { getRemoteAddress } from "../runtime/network/proxyProtocol.ts";

export type FindClient = (connectedFrom?: string, forwardedFor?: string) => string | undefined;

/**
 * Maximum number of `X-Forwarded-For` entries that are read. If there are more, the last entry that was read counts as
 * the client.
 */
const proxiesMax = 16;

/** @param trusted addresses, and networks such as 10.0.0.0/8 */
export function createClientFinder(trusted: readonly string[]): FindClient {
  const isProxy = createNetworkMatcher(trusted);
  return (connectedFrom, forwardedFor) => {
    if (connectedFrom === undefined || forwardedFor === undefined) return connectedFrom;
    let client = connectedFrom;
    for (const entry of forwardedFor.split(",").slice(-proxiesMax).reverse()) {
      const previousHop = isProxy(client) ? parseForwardedAddress(entry.trim()) : null;
      if (previousHop === null) break;
      client = previousHop;
    }
    return client;
  };
}

/** Normalises an address to the form that sockets report. Some proxies add the port, or write `unknown`. */
function parseForwardedAddress(entry: string): string | null {
  const address = /^(?:\[(.+)\](?::\d+)?|([\d.]+):\d+)$/.exec(entry)?.slice(1).join("") ?? entry;
  if (isIP(address) === 0 || address.includes("%")) return null;
  return new SocketAddress({ address, family: ipFamily(address) }).address;
}

const clientAddresses = new WeakMap<IncomingMessage, string>();

/** Called for each request, before `getClientNetwork`. */
export function recordClientAddress(request: IncomingMessage, findClient: FindClient): void {
  const client = findClient(
    getRemoteAddress(request.socket),
    request.headers["x-forwarded-for"]?.toString(),
  );
  if (client !== undefined) clientAddresses.set(request, client);
}

/** Returns "" if the request did not arrive over a connection. */
export function getClientNetwork(request: IncomingMessage | undefined): string {
  return toClientNetwork(
    request && (clientAddresses.get(request) ?? getRemoteAddress(request.socket)),
  );
}
