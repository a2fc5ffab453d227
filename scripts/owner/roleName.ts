/** Parses the name of a role that a workload is to get. The contract takes any text, and a grant costs gas. */
import { InvalidArgumentError } from "commander";
import { editDistance } from "../../node/src/config/unknownVariables.ts";
import { privateRole } from "../../node/src/stateMachine/etcd/reservedNames.ts";
import { printError } from "../lib/terminal.ts";

/** @throws InvalidArgumentError */
export function parseRole(text: string): string {
  if (text === "") throw new InvalidArgumentError("Expected a role's name, such as private.");
  if (!/[,;\n]|^[["']/.test(text)) return text;
  throw new InvalidArgumentError("Expected one role's name, not a list. Grant each by itself.");
}

/** These are valid names in etcd, so they are not refused. */
export function warnOfMistypedRole(role: string): void {
  const name = JSON.stringify(role);
  if (/\S\s+\S/.test(role)) printError(`warning: ${name} is read as one role, not as a list`);
  else if (role !== privateRole && editDistance(role.toLowerCase(), privateRole) <= 2)
    printError(`warning: the role ${name} gives no private keys; did you mean ${privateRole}?`);
}
