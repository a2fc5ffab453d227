/** The names and URLs of a local cluster's nodes and chain. */
import { getChainPort, getNodePorts, getPagePort, getProviderPorts, host } from "./ports.ts";
import type { ClusterRecord } from "./record.ts";

/** The settings from which the nodes' URLs are derived. */
export type UrlSettings = Pick<ClusterRecord, "basePort" | "tls">;
export function nodeName(number: number): string {
  return `node${number}`;
}

export function nodeUrl({ basePort, tls }: UrlSettings, number: number): string {
  return `${tls ? "https" : "http"}://${host}:${getNodePorts(basePort, number).http}`;
}

export function localRpcUrl(basePort: number): string {
  return `http://${host}:${getChainPort(basePort)}`;
}

/** Passkeys refuse an IP address. */
export function pageUrl(basePort: number): string {
  return `http://localhost:${getPagePort(basePort)}`;
}

/** @returns the value of `SITES`, with the page that is served on this machine */
export function withLocalSite(sites: string | undefined, basePort: number): string {
  return [...new Set([...(sites ? sites.split(",") : []), pageUrl(basePort)])].join();
}

export function providerName(number: number): string {
  return `provider${number}`;
}

/** A provider limits each account's calls separately. The account is the URL's path, like an API key. */
export const providerAccounts = { clients: 0, members: 1 } as const;

/** The RPC endpoints through which a cluster's members or clients read the chain. */
export function listRpcUrls(
  { basePort, production }: Pick<ClusterRecord, "basePort" | "production">,
  caller: keyof typeof providerAccounts,
): readonly string[] {
  if (!production) return [localRpcUrl(basePort)];
  const path = caller === "clients" ? "" : `/${providerAccounts[caller]}`;
  return getProviderPorts(basePort).map((port) => `http://${host}:${port}${path}`);
}
