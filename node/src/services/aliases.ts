/**
 * Routes that clients of earlier systems use. Each route is an alias for a call of a service or of the node, with the
 * same permissions and errors. A signature covers the call as the client sends it, with the alias's path and field
 * names.
 *
 * This file has the aliases of the node's own routes. A service has its aliases in the `aliases.ts` of its folder.
 */
import type { Alias } from "../framework/alias.ts";

export const nodeAliases: readonly Alias[] = [
  { route: "GET /wallet-info", to: "GET /status", mapResponse: walletInfo },
  { route: "GET /api/dashboard/stats", to: "GET /summary" },
  { route: "GET /api/p2p/stats", to: "GET /peers/stats" },
];

type Status = {
  readonly node: { readonly wallet: string | null; readonly instanceId: string | null };
  readonly chain: { readonly id: number | null; readonly contract: string | null };
};

function walletInfo({ node, chain }: Status) {
  return {
    address: node.wallet,
    // The guest agent is the only source of a node's key.
    wallet_type: "dstack",
    instance_id: node.instanceId,
    chain_id: chain.id,
    contract_address: chain.contract,
  };
}
