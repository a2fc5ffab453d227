/** `workload`: grants or revokes a workload's roles in a cluster's store. The contract's owner signs. */

import { type Command, InvalidArgumentError } from "commander";
import { checksumProblem, findMistypedAddress } from "../lib/checksum.ts";
import { newCommand, type Result, UsageError } from "../lib/command.ts";
import { confirmAndSend } from "../operations/deploy/confirmAndSend.ts";
import { roleGoal } from "../operations/deploy/timelockConflicts.ts";
import { planRoleChange } from "../operations/deploy/workloadRoles.ts";
import { prepareOwnerCall, withOwnerOptions } from "./shared/ownerCall.ts";
import { parseRole, warnOfMistypedRole } from "./shared/roleName.ts";

type ParsedOptions = { readonly role?: string; readonly remove: boolean };

export function command(): Command {
  const baseCommand = newCommand({
    name: "workload",
    description:
      "Grants a workload a role in a cluster's store, by a transaction. The workload proves its app id and " +
      "compose hash with `connect --attest`. Nodes apply the change within CHAIN_POLL_MS.",
    notes:
      "Create the role in the store with `etcdctl role add` and `role grant-permission`.\n" +
      "Without --contract it changes the local cluster, whose owner is an unlocked account.",
    examples: [
      ["workload 4f0c…/9a31… --role shop", "grants the role in the local cluster"],
      [
        "workload 4f0c…/9a31… --role shop --contract 0x… --account me",
        "grants it in another cluster",
      ],
      ["workload 4f0c…/9a31… --remove --contract 0x… --account me", "revokes all its roles"],
    ],
  })
    .argument("<app-id/compose-hash>", "in hex, as `connect --attest` prints them", parseWorkload)
    .option("--role <name>", "the role to grant", parseRole)
    .option("--remove", "revoke all its roles", false);
  return withOwnerOptions(baseCommand);
}

export async function main(args: readonly string[]): Promise<Result> {
  const parsed = command().parse(args, { from: "user" });
  const { role, remove } = parsed.opts<ParsedOptions>();
  if ((role === undefined) === !remove) throw new UsageError("expected --role or --remove");
  if (role !== undefined) warnOfMistypedRole(role);
  const user = parsed.processedArgs[0] as string;
  const { contract, rpc, owner, sendOptions } = await prepareOwnerCall(parsed);
  const steps = await planRoleChange(rpc, { contract, owner, user, role: role ?? null });
  return confirmAndSend(
    rpc,
    steps,
    sendOptions,
    { user, contract },
    roleGoal(contract, user, role ?? null),
  );
}

function parseWorkload(text: string): string {
  // An app's id is usually the address of its contract.
  if (findMistypedAddress(`0x${text}`) !== null)
    throw new InvalidArgumentError(`Its app id's ${checksumProblem}.`);
  if (/^[0-9a-f]{40}\/[0-9a-f]{64}$/i.test(text)) return text.toLowerCase();
  throw new InvalidArgumentError("Expected 40 hex digits, a slash, and 64 hex digits.");
}
