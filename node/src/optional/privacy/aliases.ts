/** The routes by which clients of earlier systems call this service. */
import type { Alias } from "../../framework/alias.ts";
import type { Circuit } from "./members.ts";

export const aliases: readonly Alias[] = [
  { route: "GET /api/betanet/status", to: "GET /api/v1/privacy/relays" },
  {
    route: "POST /api/betanet/deploy",
    to: "POST /api/v1/privacy/relays",
    defaults: { nodeType: "relay" },
  },
  { route: "GET /api/privacy/stats", to: "GET /api/v1/privacy" },
  {
    route: "GET /api/privacy/circuits",
    to: "GET /api/v1/privacy/circuits",
    mapResponse: circuitsInUse,
  },
];

/** For these clients, a circuit exists only while requests use it. */
function circuitsInUse(circuits: readonly Circuit[]): readonly Circuit[] {
  return circuits.filter(({ isInUse }) => isInUse);
}
