/** `leave`: takes a node out of the cluster that runs on a data directory. */
import { Argument, type Command, InvalidArgumentError } from "commander";
import { nodeNumberMax } from "../../clusterAccess/ports.ts";
import type { Result } from "../../lib/command.ts";
import { changeCommand, runChange } from "./change.ts";

export function command(): Command {
  return changeCommand({
    name: "leave",
    description:
      "Removes a node from the running cluster, and stops its process once the others serve without it.",
    examples: [
      ["leave 2", "removes node2"],
      ["leave 3 --forget", "forgets node3, which was revoked or removed"],
    ],
  })
    .addArgument(
      new Argument("<node>", "its number, such as 2 for node2").argParser(parseNodeNumber),
    )
    .option("--forget", "for a node that is no longer a member: stop it and forget it", false);
}

export function main(args: readonly string[]): Promise<Result> {
  const leave = command();
  return runChange(leave, args, (timeoutMs) => ({
    kind: "leave",
    number: leave.processedArgs[0] as number,
    forget: leave.opts<{ forget: boolean }>().forget,
    timeoutMs,
  }));
}

function parseNodeNumber(text: string): number {
  const digits = /^(?:node)?([1-9]\d?)$/.exec(text)?.[1];
  if (digits !== undefined) return Number(digits);
  throw new InvalidArgumentError(`Expected the number of a node, from 1 to ${nodeNumberMax}.`);
}
