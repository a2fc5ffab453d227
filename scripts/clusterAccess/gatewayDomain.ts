/** Reads from a member's URL which of dstack's gateways it depends on. */

/** @returns undefined if the URL does not lead through a gateway */
export function findGatewayDomain(url: string): string | undefined {
  return /^https:\/\/[0-9a-f]{40}-\d+s\.([^:/]+)/.exec(url)?.[1];
}
