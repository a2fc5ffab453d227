/** `join`: adds a node to the cluster that runs on a data directory. */
import type { Command } from "commander";
import type { Result } from "../../lib/command.ts";
import { changeCommand, runChange } from "./change.ts";

export function command(): Command {
  return changeCommand({
    name: "join",
    description: "Adds a node to the running cluster, and waits until it serves as a member.",
    examples: [["join", "adds node4 to a cluster of three"]],
  });
}

export function main(args: readonly string[]): Promise<Result> {
  return runChange(command(), args, (timeoutMs) => ({ kind: "join", timeoutMs }));
}
