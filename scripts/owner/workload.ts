/** `workload`: grants or revokes a workload's roles in a cluster's store. The contract's owner signs. */

import { type Command, InvalidArgumentError } from "commander";
import { toAnyVersionUser } from "../../node/src/stateMachine/etcd/anyVersion.ts";
import { confirmAndSend } from "../deploy/transactions/confirmAndSend.ts";
import { roleGoal, withAllowedMachines } from "../deploy/transactions/timelockConflicts.ts";
import type { Bytes32 } from "../deploymentState/deployment.ts";
import { signerFlags } from "../lib/arguments.ts";
import { checksumProblem, findMistypedAddress } from "../lib/checksum.ts";
import { newCommand, type Result, UsageError } from "../lib/command.ts";
import { groupOptions } from "../lib/optionGroups.ts";
import { printError } from "../lib/terminal.ts";
import { collectBytes32, parseImageHash } from "../release/hashArguments.ts";
import { prepareOwnerCall, withOwnerOptions } from "./ownerCall.ts";
import { parseRole, warnOfMistypedRole } from "./roleName.ts";
import { planWorkloadAccess } from "./workloadAccess.ts";

type ParsedOptions = {
  readonly role?: string;
  readonly remove: boolean;
  readonly device: readonly Bytes32[];
  readonly osImage?: Bytes32;
};

export function command(): Command {
  const baseCommand = newCommand({
    name: "workload",
    description:
      "Grants a workload a role in a cluster's store, by a transaction. The workload proves its app id and " +
      "compose hash with `connect --attest`. Nodes apply the change within CHAIN_POLL_MS.",
    notes:
      "An app id alone grants every version that the app's own dstack contract allows, now or later.\n" +
      "Create the role in the store with `etcdctl role add` and `role grant-permission`.\n" +
      "Without --contract it changes the local cluster, whose owner is an unlocked account.",
    examples: [
      ["workload 4f0c… --role private", "grants the role to any version of an app"],
      [
        "workload 4f0c… --role private --device 0x… --os-image 0x…",
        "also allows its machine and its OS image",
      ],
      ["workload 4f0c…/9a31… --role shop", "grants a role to one version, in the local cluster"],
      [
        "workload 4f0c…/9a31… --role shop --contract 0x… --account me",
        "grants it in another cluster",
      ],
      ["workload 4f0c…/9a31… --remove --contract 0x… --account me", "revokes all its roles"],
    ],
  })
    .argument("<app-id[/compose-hash]>", "in hex, as `connect --attest` prints them", parseWorkload)
    .option("--role <name>", "the role to grant", parseRole)
    .option(
      "--device <id>",
      "allow the app's machine, for members too; repeatable",
      collectBytes32,
      [],
    )
    .option("--os-image <hash>", "allow the app's OS image, for members too", parseImageHash)
    .option("--remove", "revoke all its roles", false);
  return groupOptions(withOwnerOptions(baseCommand), {
    "What to change": ["--role", "--device", "--os-image", "--remove"],
    "Finding the cluster": ["--rpc", "--contract", "--data-dir", "--compose"],
    "Signing and sending": [...signerFlags, "--yes"],
  });
}

export async function main(args: readonly string[]): Promise<Result> {
  const parsed = command().parse(args, { from: "user" });
  const { role, remove, device, osImage } = parsed.opts<ParsedOptions>();
  const devices = [...new Set(device)];
  const osImages = osImage === undefined ? [] : [osImage];
  const hasMachines = devices.length + osImages.length > 0;
  if (remove && hasMachines)
    throw new UsageError("--remove only revokes roles: expected no --device and no --os-image");
  if ((role !== undefined || hasMachines) === remove)
    throw new UsageError("expected --role or --remove");
  if (role !== undefined) warnOfMistypedRole(role);
  const user = parsed.processedArgs[0] as string;
  const { contract, rpc, owner, sendOptions } = await prepareOwnerCall(parsed);
  const change = { contract, owner, user, role: remove ? null : role, devices, osImages };
  const { steps, warnings } = await planWorkloadAccess(rpc, change);
  for (const warning of warnings) printError(`warning: ${warning}`);
  const roles = change.role === undefined ? { contract } : roleGoal(contract, user, change.role);
  const goal = withAllowedMachines(roles, change);
  return confirmAndSend(rpc, steps, sendOptions, { user, contract, warnings }, goal);
}

function parseWorkload(text: string): string {
  const [, appId, composeHash] =
    /^(?:0x)?([0-9a-f]{40})(?:\/(?:0x)?([0-9a-f]{64}))?$/i.exec(text) ?? [];
  if (appId === undefined)
    throw new InvalidArgumentError(
      "Expected an app id of 40 hex digits. For one version, add a slash and 64 hex digits.",
    );
  // An app's id is usually the address of its contract.
  if (findMistypedAddress(`0x${appId}`) !== null)
    throw new InvalidArgumentError(`Its app id's ${checksumProblem}.`);
  return (
    composeHash === undefined ? toAnyVersionUser(appId) : `${appId}/${composeHash}`
  ).toLowerCase();
}
