/** `permit-drop`: lets root drop an owner's private or guarded data once. The contract's owner signs. */
import { Argument, type Command, InvalidArgumentError } from "commander";
import { permitHolder } from "../../node/src/stateMachine/etcd/reservedNames.ts";
import {
  type DropScope,
  dropScopes,
  toPermitRole,
} from "../../node/src/stateMachine/owners/dropRecord.ts";
import { isTenant, type Tenant } from "../../node/src/stateMachine/owners/rowKinds.ts";
import { confirmAndSend } from "../deploy/transactions/confirmAndSend.ts";
import { roleGoal } from "../deploy/transactions/timelockConflicts.ts";
import { wholeNumber } from "../lib/arguments.ts";
import { newCommand, type Result, UsageError } from "../lib/command.ts";
import { prepareOwnerCall, withOwnerOptions } from "./ownerCall.ts";
import { planRoleChange } from "./workloadRoles.ts";

type ParsedOptions = { readonly number?: number; readonly withdraw: boolean };

export function command(): Command {
  const baseCommand = newCommand({
    name: "permit-drop",
    description:
      "Permits the store's user `root` to drop an app's or a service's private or guarded data once, by a transaction. " +
      "Nothing is deleted until that user runs `shares OWNER --drop`.",
    notes:
      "Without a permit, that command prints the arguments for this one.\n" +
      "Each permit takes one of the 64 places in the list of workloads, until it is withdrawn.\n" +
      "Without --contract it changes the local cluster, whose owner is an unlocked account.",
    examples: [
      ["permit-drop services/vault effects --number 1", "permits it in the local cluster"],
      [
        "permit-drop apps/4f0c… all --number 1 --contract 0x… --account me",
        "does so for another cluster",
      ],
      ["permit-drop --withdraw --contract 0x… --account me", "withdraws all permits"],
    ],
  })
    .argument("[owner]", "apps/APP_ID or services/NAME", parseTenant)
    .addArgument(new Argument("[scope]", "what may be dropped").choices(dropScopes))
    .option(
      "--number <n>",
      "1 for this owner's first permitted drop, 2 for its second, and so on",
      (text) => wholeNumber(text, 1, 1_000_000),
    )
    .option("--withdraw", "withdraw all permits, used or not", false);
  return withOwnerOptions(baseCommand);
}

export async function main(args: readonly string[]): Promise<Result> {
  const parsed = command().parse(args, { from: "user" });
  const { number, withdraw } = parsed.opts<ParsedOptions>();
  const [tenant, scope] = parsed.processedArgs as [Tenant?, DropScope?];
  if (withdraw ? tenant !== undefined : scope === undefined)
    throw new UsageError(
      "expected either an owner and a scope, such as services/vault all, or --withdraw",
    );
  if (tenant?.startsWith("apps/") && scope !== "all")
    throw new UsageError("an app has no timers or effects: expected the scope all");
  if (!withdraw && number === undefined)
    throw new UsageError(
      "expected --number: `shares OWNER --drop SCOPE --yes` prints the whole command",
    );
  const role = tenant && scope && number ? toPermitRole(tenant, scope, number) : null;
  const what =
    role === null
      ? "withdraw all permits to drop data"
      : `permit root to drop ${scope === "all" ? "all data" : `the ${scope}`} of ${tenant}`;
  const { contract, rpc, owner, sendOptions } = await prepareOwnerCall(parsed);
  const planned = await planRoleChange(rpc, { contract, owner, user: permitHolder, role });
  const steps = planned.map((step) => (step.by === "anyone" ? step : { ...step, what }));
  const goal = roleGoal(contract, permitHolder, role);
  return confirmAndSend(rpc, steps, sendOptions, { contract, permit: role }, goal);
}

function parseTenant(text: string): Tenant {
  if (isTenant(text)) return text;
  throw new InvalidArgumentError(
    "Expected apps/APP_ID, with 40 lower-case hex digits, or services/NAME.",
  );
}
