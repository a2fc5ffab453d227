/** The names and URLs of a local cluster's nodes and chain. */
import { getChainPort, getNodePorts, host } from "./ports.ts";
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
