/** `governance`: connects a cluster to its token governance contracts, or takes part in a vote. */
import type { Result } from "../../lib/command.ts";
import { act } from "./act.ts";
import { parseGovernanceOptions } from "./cli.ts";
import { followGovernance } from "./follow.ts";
import { showGovernance } from "./show.ts";

export function main(args: readonly string[]): Promise<Result> {
  const { task, ...clusterOptions } = parseGovernanceOptions(args);
  if (task.kind === "follow") return followGovernance(clusterOptions, task);
  return task.kind === "query" ? showGovernance(clusterOptions, task) : act(clusterOptions, task);
}
