/** Groups IP addresses into networks. */
import { BlockList } from "node:net";

/**
 * The client's network: the address, or for IPv6 its first 64 bits, because one client usually controls a whole /64.
 */
export function toClientNetwork(address = ""): string {
  if (!address.includes(":") || address.includes(".")) return address;
  const [head = ""] = address.split("::");
  return head.split(":").slice(0, 4).join(":");
}

/**
 * @param networks addresses, and networks such as 10.0.0.0/8
 * @returns a function that checks whether an address is in one of them
 */
export function createNetworkMatcher(networks: readonly string[]): (address: string) => boolean {
  const list = new BlockList();
  for (const network of networks) {
    const [address = "", bits] = network.split("/");
    if (bits === undefined) list.addAddress(address, ipFamily(address));
    else list.addSubnet(address, Number(bits), ipFamily(address));
  }
  return (address) => list.check(address, ipFamily(address));
}

export function ipFamily(address: string): "ipv4" | "ipv6" {
  return address.includes(":") ? "ipv6" : "ipv4";
}

/** @param host a name or an address; IPv6 with or without brackets */
export function isLoopbackHost(host: string): boolean {
  return /^(localhost|\[?::1\]?|127(\.\d+){3})$/.test(host);
}
