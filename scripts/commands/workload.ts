/** `workload`: grants or revokes a workload's roles in a cluster's store. The contract's owner signs. */
import { type Command, InvalidArgumentError } from "commander";
import * as AbiFunction from "ox/AbiFunction";
import { workloadsAbi } from "../../node/src/chain/abi/workloads.abi.ts";
import { createViewCalls } from "../../node/src/chain/contract/viewCalls.ts";
import { readWorkloads, workloadsContract } from "../../node/src/chain/contract/workloads.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { factory } from "../contracts/factory.ts";
import { workloadsBytecode } from "../contracts/workloads.bytecode.ts";
import { newCommand, type Result, UsageError } from "../lib/command.ts";
import { confirmAndSend } from "../operations/deploy/confirmAndSend.ts";
import type { Address } from "../operations/deploy/deployment.ts";
import type { Step } from "../operations/deploy/planTypes.ts";
import { hasCode } from "../operations/deploy/sendSteps.ts";
import { prepareOwnerCall, withOwnerOptions } from "./shared/ownerCall.ts";

type ParsedOptions = { readonly role?: string; readonly remove: boolean };

/** Gas limits of whole transactions. */
const gasLimits = { create: 900_000n, change: 700_000n };
const noSalt = `0x${"00".repeat(32)}` as const;
const functions = {
  allow: AbiFunction.fromAbi(workloadsAbi, "allow"),
  disallow: AbiFunction.fromAbi(workloadsAbi, "disallow"),
};

export function command(): Command {
  const baseCommand = newCommand({
    name: "workload",
    description:
      "Grants a workload a role in a cluster's store, by a transaction. The workload proves its app id and " +
      "compose hash with `admission`. Nodes apply the change within CHAIN_POLL_MS.",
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
    .argument("<app-id/compose-hash>", "in hex, as `admission` prints them", parseWorkload)
    .option("--role <name>", "the role to grant")
    .option("--remove", "revoke all its roles", false);
  return withOwnerOptions(baseCommand);
}

export async function main(args: readonly string[]): Promise<Result> {
  const parsed = command().parse(args, { from: "user" });
  const { role, remove } = parsed.opts<ParsedOptions>();
  if ((role === undefined) === !remove) throw new UsageError("expected --role or --remove");
  const user = parsed.processedArgs[0] as string;
  const { contract, rpc, owner, sendOptions } = await prepareOwnerCall(parsed);
  const steps = await planSteps(rpc, { contract, owner, user, role: role ?? null });
  return confirmAndSend(rpc, steps, sendOptions, { user, contract });
}

type RoleChange = {
  readonly contract: Address;
  readonly owner: Address;
  readonly user: string;
  /** The role to grant, or null to revoke all roles. */
  readonly role: string | null;
};

async function planSteps(
  rpc: Endpoint,
  { contract, owner, user, role }: RoleChange,
): Promise<readonly Step[]> {
  const calls = createViewCalls(rpc, workloadsContract);
  const workloads = await readWorkloads(calls, contract, "latest");
  const roles = workloads.filter((each) => each.user === user).map((each) => each.role);
  if (role === null ? roles.length === 0 : roles.includes(role)) return [];
  const [appId, composeHash] = user.split("/").map((part) => `0x${part}` as const);
  const workloadArgs = [contract, appId ?? "0x", composeHash ?? "0x"] as const;
  const data =
    role === null
      ? AbiFunction.encodeData(functions.disallow, workloadArgs)
      : AbiFunction.encodeData(functions.allow, [...workloadArgs, role]);
  const what =
    role === null ? "revoke all roles of the workload" : `grant the workload the role ${role}`;
  const call = { to: workloadsContract, data, value: 0n, gas: gasLimits.change } as const;
  const contractExists = await hasCode(rpc, workloadsContract);
  return [...(contractExists ? [] : [createContractStep]), { what, by: owner, ...call }];
}

/** Creates the contract that lists workloads. Anyone can send this transaction, which is needed once per chain. */
const createContractStep: Step = {
  what: "create the contract that lists workloads, for all clusters of this chain",
  by: "anyone",
  to: factory,
  data: `${noSalt}${workloadsBytecode.slice(2)}`,
  value: 0n,
  gas: gasLimits.create,
  creates: workloadsContract,
};

function parseWorkload(text: string): string {
  if (/^[0-9a-f]{40}\/[0-9a-f]{64}$/i.test(text)) return text.toLowerCase();
  throw new InvalidArgumentError("Expected 40 hex digits, a slash, and 64 hex digits.");
}
