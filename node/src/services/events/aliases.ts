/** The routes by which clients of earlier systems call this service. */
import type { Alias } from "../../framework/alias.ts";

export const aliases: readonly Alias[] = [
  { route: "GET /api/v1/events/blocks/:block", to: "GET /api/v1/events" },
  { route: "GET /api/v1/events/transactions/:transaction", to: "GET /api/v1/events" },
];
