/** `leave`: takes a node out of the cluster that runs on a data directory, or frees a holder's token. */
import { Argument, type Command, InvalidArgumentError } from "commander";
import { nodeNumberMax } from "../clusterAccess/ports.ts";
import { type Result, UsageError } from "../lib/command.ts";
import { changeCommand, runChange } from "./change.ts";
import type { HolderOptions } from "./holder/holding.ts";
import { requireOneKind, withHolderOptions } from "./holderOptions.ts";

export function command(): Command {
  const leave = changeCommand({
    name: "leave",
    description:
      "Removes a node from the running local cluster, and stops its process once the others serve without it.\n\n" +
      "With a signer, it removes the member of a token that you hold, and frees that token for a transfer. It is safe to run again.",
    examples: [
      ["leave 2", "removes node2"],
      ["leave 3 --forget", "forgets node3, which was revoked or removed"],
      ["leave --account me --token bob2", "removes your member bob2 from a cluster on dstack"],
    ],
  })
    .addArgument(
      new Argument("[node]", "a local node's number, such as 2 for node2").argParser(
        parseNodeNumber,
      ),
    )
    .option("--forget", "for a node that is no longer a member: stop it and forget it", false);
  return withHolderOptions(leave, "the token's name or id, if you hold several");
}

export async function main(args: readonly string[]): Promise<Result> {
  const leave = command().parse(args, { from: "user" });
  const options = { ...leave.opts<HolderOptions>(), dryRun: false };
  const { account, keystore, ledger, trezor, unlocked } = options;
  const isHolder = [account, keystore, ledger, trezor, unlocked].some(Boolean);
  requireOneKind(leave, isHolder, "a signer");
  if (isHolder) {
    if (leave.args.length > 0)
      throw new UsageError("a node's number is for a local cluster: expected --token");
    const { withHolding } = await import("./holder/holding.ts");
    const { leaveCluster } = await import("./holder/leave.ts");
    return await withHolding(options, (holding) => leaveCluster(holding, options));
  }
  if (leave.args.length === 0) leave.error("error: missing required argument 'node'");
  return await runChange(leave, (timeoutMs) => ({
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
