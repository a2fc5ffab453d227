/**
 * The variables that a node's host may choose on dstack.
 *
 * Nobody signs the encrypted environment of a CVM: its key is public, and the host passes it on. So it may contain only
 * secrets, and values that differ between members. Everything else is in the text that the compose hash covers. The
 * threat model describes what a hostile host can do with each of these.
 */
export const hostSettableVariables: readonly string[] = [
  "ENDPOINT",
  "PEER_ENDPOINT",
  "GATEWAY_DOMAIN",
  "TOKEN_ID",
  "RPC_KEYS",
  "DATABASE_PASSWORD",
  "LOG_LEVEL",
];

/**
 * The variables that a host may set although it should not.
 *
 * @param allowedEnvs the variables that the measured text lets it set. Names that the node does not read count as well:
 * the text may pass them on under another name, and the program that starts the containers reads some itself.
 */
export function findForbiddenHostVariables(allowedEnvs: readonly string[]): readonly string[] {
  return allowedEnvs.filter((name) => !hostSettableVariables.includes(name));
}
