/** The options of commands that the membership contract's owner signs, and how they find the contract and the signer. */
import type { Command } from "commander";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { findContract } from "../clusterAccess/find.ts";
import {
  type ChainOptions,
  type LocalOptions,
  rpcOption,
  withClusterOptions,
} from "../clusterAccess/options.ts";
import type { SendOptions } from "../deploy/transactions/confirmAndSend.ts";
import { isUnlocked, openSigner, type SignerOptions } from "../deploy/transactions/signer.ts";
import type { Address } from "../deploymentState/deployment.ts";
import { withSigner } from "../lib/arguments.ts";
import { UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { createViemActions } from "../lib/viem.ts";

type ParsedOptions = SignerOptions & LocalOptions & ChainOptions & { readonly yes: boolean };

export type OwnerCall = {
  readonly contract: Address;
  readonly rpc: Endpoint;
  readonly owner: Address;
  readonly sendOptions: SendOptions;
};

const callTimeoutMs = 30_000;

export function withOwnerOptions(command: Command): Command {
  command.option("--yes", "send without asking for confirmation", false);
  withClusterOptions(command, {
    url: null,
    cluster: null,
    rpc: rpcOption().env("ETH_RPC_URL"),
  });
  return withSigner(command).option(
    "--calldata",
    "print the calls instead of sending them, for a multisig",
    false,
  );
}

/** @throws UsageError */
export async function prepareOwnerCall(parsed: Command): Promise<OwnerCall> {
  const options = parsed.opts<ParsedOptions>();
  const isRpcGiven = parsed.getOptionValueSource("rpc") === "cli";
  const { contract, rpc, isLocal } = await resolveContract(options, isRpcGiven);
  const price = 2n * (await createViemActions(rpc).getGasPrice());
  const owner = await readOwner(rpc, contract);
  // If governance owns the local cluster, the owner is not an unlocked account.
  const usesUnlockedOwner = isLocal && !hasSignerOption(options) && (await isUnlocked(rpc, owner));
  const signing = usesUnlockedOwner ? { ...options, unlocked: owner } : options;
  const signer = await openSigner(signing, { rpc, priceMax: price });
  return { contract, rpc, owner, sendOptions: { signer, price, yes: options.yes } };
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

async function readOwner(rpc: Endpoint, contract: Address): Promise<Address> {
  const read = { address: contract, abi: membershipAbi, functionName: "owner" } as const;
  try {
    return (await createViemActions(rpc).readContract(read)).toLowerCase() as Address;
  } catch (error) {
    throw new Error(
      `cannot read the owner of ${contract}; is it a cluster's membership contract on this chain? ${describeError(error)}`,
    );
  }
}
