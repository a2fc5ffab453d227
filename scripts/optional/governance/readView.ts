/** Reads from governance's contracts, and formats amounts and times for people. */
import * as AbiFunction from "ox/AbiFunction";
import * as Value from "ox/Value";
import { type Endpoint, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { describeTransactionError } from "../../deploy/transactions/refusal.ts";
import { createViemActions, nullIfLacking } from "../../lib/viem.ts";
import { clusterGovernorAbi } from "../contracts/governance.abi.ts";
import type { GovernanceAddresses } from "../contracts/governance.ts";

const expiry = AbiFunction.fromAbi(clusterGovernorAbi, "EXPIRY");

export type Address = `0x${string}`;

/** The addresses of a governance's contracts, and the RPC endpoint of their chain. */
export type GovernanceContext = { readonly rpc: Endpoint; readonly addresses: GovernanceAddresses };

/** @throws ChainError; Error with the contract's revert reason */
export async function readView<const View extends AbiFunction.AbiFunction>(
  rpc: Endpoint,
  contract: Address,
  view: View,
  ...values: readonly unknown[]
): Promise<AbiFunction.decodeResult.ReturnType<View>> {
  const abi: readonly AbiFunction.AbiFunction[] = [view];
  const result = await createViemActions(rpc)
    .readContract({ address: contract, abi, functionName: view.name, args: values })
    .catch((error: unknown) => {
      throw error instanceof RpcRefusal
        ? new Error(describeTransactionError(error), { cause: error })
        : error;
    });
  return result as AbiFunction.decodeResult.ReturnType<View>;
}

/**
 * The contracts of a governance are created together, and none is ever replaced alone, so checking the governor is
 * enough. Contracts of earlier releases have other rules: a passed proposal never expires, and `unstake` restarts the
 * cool-down for all tokens.
 */
export async function isLegacyGovernance({ rpc, addresses }: GovernanceContext): Promise<boolean> {
  return (await readView(rpc, addresses.governor, expiry).catch(nullIfLacking)) === null;
}

/** The timestamp of the latest block, in seconds since the Unix epoch. Votes begin and end according to this time. */
export async function readChainTime(rpc: Endpoint): Promise<number> {
  return Number((await createViemActions(rpc).getBlock()).timestamp);
}

/** @param amount in the token's smallest unit */
export function formatTokens(amount: bigint): string {
  const [whole = "0", fraction] = Value.formatEther(amount).split(".");
  const grouped = whole.replace(/\B(?=(\d{3})+$)/g, ",");
  return fraction === undefined ? grouped : `${grouped}.${fraction}`;
}
