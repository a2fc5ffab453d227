/** `workload`: grants or revokes a workload's roles in a cluster's store. The contract's owner signs. */
import { type Command, InvalidArgumentError } from "commander";
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { workloadsAbi } from "../../node/src/chain/abi/workloads.abi.ts";
import { createViewCalls } from "../../node/src/chain/contract/viewCalls.ts";
import { readWorkloads, workloadsContract } from "../../node/src/chain/contract/workloads.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { factory } from "../contracts/factory.ts";
import { workloadsBytecode } from "../contracts/workloads.bytecode.ts";
import { withSigner } from "../lib/arguments.ts";
import { newCommand, type Result, UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { createViemActions } from "../lib/viem.ts";
import { confirmAndSend } from "../operations/deploy/confirmAndSend.ts";
import type { Address } from "../operations/deploy/deployment.ts";
import type { Step } from "../operations/deploy/planTypes.ts";
import { hasCode } from "../operations/deploy/sendSteps.ts";
import { isUnlocked, openSigner, type SignerOptions } from "../operations/deploy/signer.ts";
import { findContract } from "../target/find.ts";
import {
  type ChainOptions,
  type LocalOptions,
  rpcOption,
  withClusterOptions,
} from "../target/options.ts";

type ParsedOptions = SignerOptions &
  LocalOptions &
  ChainOptions & {
    readonly role?: string;
    readonly remove: boolean;
    readonly yes: boolean;
  };

const callTimeoutMs = 30_000;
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
    .option("--remove", "revoke all its roles", false)
    .option("--yes", "send without asking for confirmation", false);
  withClusterOptions(baseCommand, {
    url: null,
    cluster: null,
    rpc: rpcOption().env("ETH_RPC_URL"),
  });
  return withSigner(baseCommand).option(
    "--calldata",
    "print the calls instead of sending them, for a multisig",
    false,
  );
}

export async function main(args: readonly string[]): Promise<Result> {
  const parsed = command().parse(args, { from: "user" });
  const options = parsed.opts<ParsedOptions>();
  const { role, remove } = options;
  if ((role === undefined) === !remove) throw new UsageError("expected --role or --remove");
  const isRpcGiven = parsed.getOptionValueSource("rpc") === "cli";
  const { contract, rpc, isLocal } = await resolveContract(options, isRpcGiven);
  const user = parsed.processedArgs[0] as string;
  const price = 2n * (await createViemActions(rpc).getGasPrice());
  const owner = await readOwner(rpc, contract);
  // If governance owns the local cluster, the owner is not an unlocked account.
  const usesUnlockedOwner = isLocal && !hasSignerOption(options) && (await isUnlocked(rpc, owner));
  const signing = usesUnlockedOwner ? { ...options, unlocked: owner } : options;
  const signer = await openSigner(signing, { rpc, priceMax: price });
  const steps = await planSteps(rpc, { contract, owner, user, role: role ?? null });
  return confirmAndSend(rpc, steps, { signer, price, yes: options.yes }, { user, contract });
}

type ContractTarget = {
  readonly contract: Address;
  readonly rpc: Endpoint;
  readonly isLocal: boolean;
};

/**
 * @param isRpcGiven whether --rpc is on the command line; ETH_RPC_URL alone does not select a remote cluster
 * @throws UsageError
 */
async function resolveContract(
  options: ParsedOptions,
  isRpcGiven: boolean,
): Promise<ContractTarget> {
  const { dataDir, compose } = options;
  const isLocal = options.contract === undefined;
  if (isLocal && isRpcGiven) throw new UsageError("--rpc: expected --contract as well");
  if (!isLocal && options.rpc === undefined) {
    throw new UsageError("--contract: expected --rpc as well, with the RPC URL of its chain");
  }
  try {
    const { rpc, contract } = await findContract(
      isLocal ? { dataDir, compose } : options,
      callTimeoutMs,
    );
    return { contract: contract as Address, rpc, isLocal };
  } catch (error) {
    throw new UsageError(
      `expected --contract and --rpc, or a local cluster: ${describeError(error)}`,
    );
  }
}

function hasSignerOption({
  account,
  keystore,
  ledger,
  trezor,
  unlocked,
  calldata,
}: ParsedOptions): boolean {
  return (
    [account, keystore, unlocked].some((option) => option !== undefined) ||
    ledger ||
    trezor ||
    calldata
  );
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

async function readOwner(rpc: Endpoint, contract: Address): Promise<Address> {
  const read = { address: contract, abi: membershipAbi, functionName: "owner" } as const;
  return (await createViemActions(rpc).readContract(read)).toLowerCase() as Address;
}

function parseWorkload(text: string): string {
  if (/^[0-9a-f]{40}\/[0-9a-f]{64}$/i.test(text)) return text.toLowerCase();
  throw new InvalidArgumentError("Expected 40 hex digits, a slash, and 64 hex digits.");
}
