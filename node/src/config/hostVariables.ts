/**
 * The variables that a node's host may choose on dstack.
 *
 * The encrypted environment of a CVM is not signed: the encryption key is public, and the host delivers the
 * environment. So it may contain only secrets, and values that differ between members. Everything else is in the
 * compose file, which the compose hash covers. The threat model describes what a hostile host can do with each of these
 * variables.
 */
export const hostSettableVariables: readonly string[] = [
  "ENDPOINT",
  "PEER_ENDPOINT",
  "GATEWAY_DOMAIN",
  "TOKEN_ID",
  "RPC_KEYS",
  "DATABASE_PASSWORD",
  "LOG_LEVEL",
  "BACKUP_S3_CREDENTIALS",
];

/** Variables that must match the compose file's own ports, volumes and mounts. */
export const containerVariables: readonly string[] = [
  "HTTP_HOST",
  "HTTP_PORT",
  "PEER_HOST",
  "PEER_PORT",
  "DATA_DIR",
  "LOG_DIR",
  "DSTACK_SIMULATOR_ENDPOINT",
  "WALLET_SECRET",
  "TLS_CERT",
  "TLS_KEY",
  "ATTESTATION_ROOT",
  "OS_MEASUREMENTS",
];

/**
 * Returns the variables that a host is allowed to set although it should not be.
 *
 * @param allowedEnvs the variables that the measured compose file lets the host set. Variables that the node does not
 * read count as well: the compose file may pass them on under another name, and the program that starts the containers
 * reads some variables itself.
 */
export function findForbiddenHostVariables(allowedEnvs: readonly string[]): readonly string[] {
  return allowedEnvs.filter((name) => !hostSettableVariables.includes(name));
}
