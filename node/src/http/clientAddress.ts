/**
 * The address by which a client is limited: that of its connection, or the one that a trusted proxy names.
 *
 * Each proxy appends the address that it saw to `X-Forwarded-For`. A client can write anything in front of that, so the
 * list is read from its end, and only as long as the last address belongs to a trusted proxy.
 */
import type { IncomingMessage } from "node:http";
import { BlockList, isIP, SocketAddress } from "node:net";
import { toClientNetwork } from "./load/fairQueue.ts";

export type FindClient = (connectedFrom?: string, forwardedFor?: string) => string | undefined;

/** Further entries are not read: the last of these counts as the client. */
const proxiesMax = 16;

/** @param trusted addresses, and networks such as 10.0.0.0/8 */
export function createClientFinder(trusted: readonly string[]): FindClient {
  const proxies = new BlockList();
  for (const network of trusted) {
    const [address = "", bits] = network.split("/");
    if (bits === undefined) proxies.addAddress(address, ipFamily(address));
    else proxies.addSubnet(address, Number(bits), ipFamily(address));
  }
  return (connectedFrom, forwardedFor) => {
    if (connectedFrom === undefined || forwardedFor === undefined) return connectedFrom;
    let client = connectedFrom;
    for (const entry of forwardedFor.split(",").slice(-proxiesMax).reverse()) {
      const before = proxies.check(client, ipFamily(client))
        ? parseForwardedAddress(entry.trim())
        : null;
      if (before === null) break;
      client = before;
    }
    return client;
  };
}

const ipFamily = (address: string) => (address.includes(":") ? "ipv6" : "ipv4");

/** In the one spelling that sockets use. Some proxies add the port, or write `unknown`. */
function parseForwardedAddress(entry: string): string | null {
  const address = /^(?:\[(.+)\](?::\d+)?|([\d.]+):\d+)$/.exec(entry)?.slice(1).join("") ?? entry;
  if (isIP(address) === 0 || address.includes("%")) return null;
  return new SocketAddress({ address, family: ipFamily(address) }).address;
}

const forwarded = new WeakMap<IncomingMessage, string>();

/** Called for each request, before anything asks for its network. */
export function recordClientAddress(request: IncomingMessage, find: FindClient): void {
  const client = find(request.socket.remoteAddress, request.headers["x-forwarded-for"]?.toString());
  if (client !== undefined) forwarded.set(request, client);
}

/** "" if the request came over no connection. */
export function getClientNetwork(request: IncomingMessage | undefined): string {
  return toClientNetwork(request && (forwarded.get(request) ?? request.socket.remoteAddress));
}
