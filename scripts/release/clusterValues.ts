/** Parses the NAME=VALUE arguments that apply to all nodes of a cluster. */

import { InvalidArgumentError } from "commander";
import { splitRecipients } from "../../node/src/config/backupValues.ts";
import { checksumProblem, findMistypedAddress } from "../lib/checksum.ts";
import type { ClusterValues } from "./appCompose.ts";

/**
 * Parses one `NAME=value` argument, and adds it to the values parsed so far.
 * @throws InvalidArgumentError
 */
export function collectValues(text: string, previous: ClusterValues = {}): ClusterValues {
  const [, name = "", value = ""] = /^([A-Z][A-Z0-9_]*)=(.*)$/s.exec(text) ?? [];
  if (name === "")
    throw new InvalidArgumentError("Expected NAME=value, where NAME is a node variable.");
  if (name in previous) throw new InvalidArgumentError(`Expected ${name} once.`);
  if (findMistypedAddress(value) === value)
    throw new InvalidArgumentError(`Its ${checksumProblem}.`);
  // A file of age's recipients may have comments.
  const hasLines = name.endsWith("_RECIPIENTS") && value.includes("\n");
  return { ...previous, [name]: hasLines ? splitRecipients(value).join() : value };
}
