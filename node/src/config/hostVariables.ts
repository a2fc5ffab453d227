/**
 * The variables that a node's host may choose on dstack.
 *
 * The encrypted environment of a CVM is not signed: the encryption key is public, and the host delivers the
 * environment. So it may contain only secrets, and values that differ between members. Everything else is in the
 * compose file, which the compose hash covers.
 */
import { declarations } from "./variables.ts";

export const hostDeclarations = declarations
  .filter((variable) => variable.setBy === "host")
  .toSorted((a, b) => a.position - b.position);

export const hostSettableVariables: readonly string[] = hostDeclarations.map(({ name }) => name);

/** Variables that must match the compose file's own ports, volumes and mounts. */
export const containerVariables: readonly string[] = declarations
  .filter(({ setBy }) => setBy === "container")
  .map(({ name }) => name);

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
