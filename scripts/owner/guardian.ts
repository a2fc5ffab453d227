/** `guardian`: shows or names the account that may permit cold starts besides the owner. The contract's owner signs. */
import type { Command } from "commander";
import { confirmAndSend, printPending } from "../deploy/transactions/confirmAndSend.ts";
import { settingGoal } from "../deploy/transactions/timelockConflicts.ts";
import type { Address } from "../deploymentState/deployment.ts";
import { readGuardian } from "../deploymentState/membership.ts";
import { address } from "../lib/arguments.ts";
import { exitCodes, newCommand, type Result, UsageError } from "../lib/command.ts";
import { printError } from "../lib/terminal.ts";
import { createViemActions } from "../lib/viem.ts";
import { encodeSetGuardian, planGuardian } from "./guardianSteps.ts";
import { prepareOwnerCall, withOwnerOptions } from "./ownerCall.ts";

export function command(): Command {
  const baseCommand = newCommand({
    name: "guardian",
    description:
      "Shows the cluster's guardian, or names one by a transaction. The guardian may run `permit-cold-start`, and " +
      "nothing else. Name one if the owner is slow, such as a governance whose votes take days.",
    notes:
      "There is at most one guardian. It needs ether for gas, and stays when the contract gets another owner.\n" +
      "Without --contract it uses the local cluster, whose owner is an unlocked account.",
    examples: [
      ["guardian", "shows the local cluster's owner and guardian"],
      ["guardian 0x… --contract 0x… --account me", "names the guardian of another cluster"],
      ["guardian --remove --contract 0x… --account me", "leaves that cluster without one"],
    ],
  })
    .argument("[address]", "the new guardian", address)
    .option("--remove", "remove the guardian", false);
  return withOwnerOptions(baseCommand);
}

export async function main(args: readonly string[]): Promise<Result> {
  const parsed = command().parse(args, { from: "user" });
  const { remove } = parsed.opts<{ readonly remove: boolean }>();
  const named = (parsed.processedArgs[0] as Address | undefined) ?? null;
  if (named !== null && remove) throw new UsageError("expected an address or --remove, not both");
  const { contract, rpc, owner, sendOptions } = await prepareOwnerCall(parsed);
  if (named === null && !remove) {
    const guardian = await readGuardian(rpc, contract);
    await printPending(rpc, { contract });
    const text = `owner     ${owner}\nguardian  ${guardian ?? "none"}`;
    return { exitCode: exitCodes.success, document: { contract, owner, guardian }, text };
  }
  const steps = await planGuardian(rpc, { contract, owner, guardian: named });
  if (named !== null && (await createViemActions(rpc).getBalance({ address: named })) === 0n)
    printError(`warning: ${named} has no ether, so it cannot pay for a permit: send it some`);
  const goal = settingGoal(contract, ["setGuardian"], [encodeSetGuardian(named)]);
  return confirmAndSend(rpc, steps, sendOptions, { contract, guardian: named }, goal);
}
