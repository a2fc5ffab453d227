/** Parses the NAME=VALUE arguments that apply to all nodes of a cluster. */
import { InvalidArgumentError } from "commander";
import type { ClusterValues } from "../../operations/release/appCompose.ts";

/** Takes `NAME=value`, one after the other. @throws InvalidArgumentError */
export function collectValues(text: string, before: ClusterValues = {}): ClusterValues {
  const [, name = "", value = ""] = /^([A-Z][A-Z0-9_]*)=(.*)$/s.exec(text) ?? [];
  if (name === "") throw new InvalidArgumentError("Expected NAME=value, of a node's variable.");
  if (name in before) throw new InvalidArgumentError(`Expected ${name} once.`);
  return { ...before, [name]: value };
}
