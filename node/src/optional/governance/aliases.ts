/** The routes by which clients of earlier systems call this service. */
import type { Alias } from "../../framework/alias.ts";

export const aliases: readonly Alias[] = [
  { route: "GET /api/tokenomics/stats", to: "GET /api/v1/governance/stats" },
  { route: "GET /api/tokenomics/balance", to: "GET /api/v1/governance/accounts/:address" },
  { route: "GET /api/tokenomics/rewards", to: "GET /api/v1/governance/accounts/:address" },
  { route: "GET /api/tokenomics/proposals", to: "GET /api/v1/governance/proposals" },
  { route: "POST /api/tokenomics/proposals", to: "POST /api/v1/governance/proposals" },
  { route: "POST /api/tokenomics/stake", to: "POST /api/v1/governance/stake" },
  { route: "POST /api/tokenomics/unstake", to: "POST /api/v1/governance/unstake" },
  {
    route: "POST /api/tokenomics/vote",
    to: "POST /api/v1/governance/vote",
    names: { proposalId: "proposal", support: "side" },
  },
];
