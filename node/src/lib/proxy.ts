/**
 * Chooses the proxy for a URL. Node.js reads the proxy variables if `NODE_USE_ENV_PROXY=1`, and keeps them in its global
 * agents. In a CVM the host cannot set any of them: see config/hostVariables.ts.
 */
import http from "node:http";
import https from "node:https";
import { BlockList, isIP } from "node:net";

/**
 * Includes the unspecified address (0.0.0.0 or ::), which also reaches this machine, and IPv4-mapped IPv6 addresses.
 */
const loopback =
  /^(?:localhost|127(?:\.[0-9]+){3}|0\.0\.0\.0|\[::1?\]|\[::ffff:7f[0-9a-f]{2}:[0-9a-f]+\])\.?$/;

export function isOwnMachine({ hostname }: URL): boolean {
  return loopback.test(hostname);
}

/** @returns the URL's host as sockets take it, which for IPv6 is without brackets */
export function getHost({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, "");
}

/** @returns the name for TLS's server name indication; "" for an address, which is not sent */
export function getServerName(url: URL): string {
  return isIP(getHost(url)) === 0 ? url.hostname : "";
}

export function getPort({ port, protocol }: URL): number {
  return Number(port || (protocol === "https:" ? 443 : 80));
}

/** @returns the proxy variables; undefined if this process does not use them */
export function getProxyVariables({ protocol }: URL): http.ProxyEnv | undefined {
  const agent: http.Agent & { readonly options?: http.AgentOptions } =
    protocol === "https:" ? https.globalAgent : http.globalAgent;
  return agent.options?.proxyEnv;
}

/**
 * This machine is always reached directly. A proxy would take its address for its own, and would see plain HTTP that is
 * allowed only because it does not leave the machine.
 *
 * @returns null for a direct connection
 */
export function findProxy(url: URL): URL | null {
  const variables = getProxyVariables(url);
  if (variables === undefined || isOwnMachine(url) || url.hostname.endsWith(".localhost"))
    return null;
  const { http_proxy, HTTP_PROXY, https_proxy, HTTPS_PROXY, no_proxy, NO_PROXY } = variables;
  const proxy = url.protocol === "https:" ? https_proxy || HTTPS_PROXY : http_proxy || HTTP_PROXY;
  const exceptions = (no_proxy || NO_PROXY || "").toLowerCase().split(/[\s,;]+/);
  if (exceptions.some((exception) => isExcepted(url, exception))) return null;
  return proxy !== undefined && /^https?:\/\//.test(proxy) ? new URL(proxy) : null;
}

/** @param exception `*`, a domain, an address, a network or a range of addresses; the first three may have a port */
function isExcepted(url: URL, exception: string): boolean {
  const name = exception.replace(new RegExp(`:${getPort(url)}$`), "").replace(/^\*?\./, "");
  const host = getHost(url);
  if (["*", host, url.hostname].includes(name)) return true;
  return isIP(host) === 0 ? name !== "" && host.endsWith(`.${name}`) : isInNetwork(host, name);
}

function isInNetwork(address: string, network: string): boolean {
  const [, first = "", separator, rest = ""] = /^(.+)([/-])(.+)$/.exec(network) ?? [];
  const [list, family] = [new BlockList(), isIP(address) === 6 ? "ipv6" : "ipv4"] as const;
  try {
    if (separator === "/") list.addSubnet(first, Number(rest), family);
    else list.addRange(first, rest, family);
  } catch {
    // It is a name, or a network of the other family.
    return false;
  }
  return list.check(address, family);
}
