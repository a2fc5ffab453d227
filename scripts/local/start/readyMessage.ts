/** The message at the end of `docker compose up`: where the cluster is, and what to try. */
import { columns } from "../../lib/columns.ts";

export type ReadyCluster = {
  /** The URLs at which clients on this machine reach the nodes. */
  readonly nodeUrls: readonly string[];
  /** A port, or a range of ports from which Docker picked one. */
  readonly chainPort: string;
  readonly contract: string;
  /** Whether the store's permissions are on. */
  readonly needsToken: boolean;
};

export function formatReadyMessage(cluster: ReadyCluster): string {
  const { nodeUrls, chainPort, contract, needsToken } = cluster;
  const urlAt = (position: number) => nodeUrls[position % nodeUrls.length] ?? "";
  const curl = urlAt(0).startsWith("https:") ? "curl -k" : "curl";
  const chain = /^[1-9]\d*$/.test(chainPort)
    ? `http://127.0.0.1:${chainPort}`
    : "`docker compose port chain 8545` prints its address";
  const addressRows = [
    ["Console", urlAt(0)],
    ["Nodes", nodeUrls.join("  ")],
    ["Chain", chain],
    ["Contract", contract],
  ];
  const authHeader = needsToken ? ' -H "Authorization: $token"' : "";
  return [
    "",
    `The cluster is ready: all ${nodeUrls.length} nodes are serving. Their TDX quotes are simulated.`,
    "",
    ...columns(addressRows).map((row) => `  ${row}`),
    "",
    ...(needsToken ? ["Permissions are on: calls need a token. See docs/build/users.md.", ""] : []),
    "Try this in another terminal:",
    "",
    `  ${curl} -X POST ${urlAt(0)}/increment${authHeader}`,
    `  ${curl} ${urlAt(1)}/status`,
    ...(needsToken ? [] : ["  scripts/failures/kill-leader.sh"]),
    "  npm ci && npx dstack-cluster status",
    "",
    "`docker compose logs node1` shows a node's full log. `docker compose down` stops the cluster, and keeps its data.",
  ].join("\n");
}
