/** `permit-cold-start`: lets a cluster that waits for lost members go on without them. The owner or the guardian signs. */
import type { Command } from "commander";
import { confirmAndSend } from "../deploy/transactions/confirmAndSend.ts";
import { settingGoal } from "../deploy/transactions/timelockConflicts.ts";
import { readGuardian } from "../deploymentState/membership.ts";
import { newCommand, type Result, UsageError } from "../lib/command.ts";
import { printLine } from "../lib/terminal.ts";
import { planColdStartPermit } from "./coldStartPermit.ts";
import { prepareOwnerCall, withOwnerOptions } from "./ownerCall.ts";

const warning =
  "Acknowledged writes are lost if their only intact copy is on the disk of a member that is left out. That needs another " +
  "member whose disk was emptied, or replaced by an older copy.";

export function command(): Command {
  const baseCommand = newCommand({
    name: "permit-cold-start",
    description:
      "Permits one cold start without the named members, by a transaction. Use it when the cluster waits for a " +
      `member that is permanently lost. ${warning}`,
    notes:
      "The other members must be a quorum. The permit lasts for 24 hours, and a member that responds is not left out.\n" +
      "A suspended member needs no permit, unless /health says that the cluster waits for it.\n" +
      "Name all members that /health lists, also those that the contract has removed: a permit replaces the last one.\n" +
      "The contract's owner signs, or its guardian.\n" +
      "Without --contract it changes the local cluster, whose owner is an unlocked account.",
    examples: [
      ["permit-cold-start node3", "lets the local cluster go on without node3"],
      ["permit-cold-start node3 --contract 0x… --account me", "does so for another cluster"],
      ["permit-cold-start --withdraw --contract 0x… --account me", "withdraws an unused permit"],
    ],
  })
    .argument("[member...]", "the name or wallet address of a member, or of a removed one")
    .option("--withdraw", "withdraw the permit", false);
  return withOwnerOptions(baseCommand);
}

export async function main(args: readonly string[]): Promise<Result> {
  const parsed = command().parse(args, { from: "user" });
  const { withdraw } = parsed.opts<{ readonly withdraw: boolean }>();
  const members = parsed.args;
  if ((members.length === 0) !== withdraw) {
    throw new UsageError("expected either the lost members, such as node3, or --withdraw");
  }
  const { contract, rpc, owner, sendOptions } = await prepareOwnerCall(parsed);
  const guardian = await readGuardian(rpc, contract);
  const sender = guardian !== null && sendOptions.signer?.address === guardian ? guardian : owner;
  const steps = await planColdStartPermit(rpc, { contract, sender, members });
  if (!withdraw && steps.length > 0) printLine(warning);
  const wanted = steps.map(({ data }) => data);
  const goal = settingGoal(contract, ["permitColdStart", "permitColdStartWithout"], wanted);
  return confirmAndSend(rpc, steps, sendOptions, { contract, members }, goal);
}
