/** `governance`: has a cluster follow the contracts by which its token's holders govern, or takes part in a vote. */
import type { Result } from "../../lib/command.ts";
import { act } from "../../operations/governance/act.ts";
import { follow } from "../../operations/governance/follow.ts";
import { parseGovernanceOptions } from "./cli.ts";
import { look } from "./show.ts";

export function main(args: readonly string[]): Promise<Result> {
  const { task, ...where } = parseGovernanceOptions(args);
  if (task.kind === "follow") return follow(where, task);
  return task.kind === "look" ? look(where, task) : act(where, task);
}
