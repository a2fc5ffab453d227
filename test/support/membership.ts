/** The real membership contract on a development chain. */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { membershipCreation } from "../../scripts/contracts/membershipCreation.ts";
import type { Anvil } from "./anvil.ts";
import { type Release, releasedCreation } from "./releasedMembership.ts";

export type Membership = {
  readonly contract: string;
  /** Gives each wallet one token, in order, and some ether. */
  admit(wallets: readonly string[]): Promise<void>;
  revoke(tokenId: bigint): Promise<void>;
  /** Sent by the wallet itself. */
  leave(wallet: string): Promise<void>;
};

type Receipt = {
  readonly status: string;
  readonly blockNumber: string;
  readonly contractAddress: `0x${string}` | null;
  readonly transactionHash: string;
  readonly gasUsed: string;
  readonly effectiveGasPrice: string;
};
type Deployment = {
  readonly kmsRoot: string;
  /** hex, with or without 0x */
  readonly appId: string;
  readonly genesisSize: number;
  /** Which release created it; this version by default. */
  readonly release?: Release | undefined;
};

const ether = 10n ** 18n;

export async function deployMembership(
  anvil: Pick<Anvil, "rpc">,
  deployment: Deployment,
): Promise<Membership> {
  const [owner] = await anvil.rpc<readonly `0x${string}`[]>("eth_accounts");
  if (owner === undefined) throw new Error("anvil has no accounts");

  const configuration = {
    name: "Cluster",
    symbol: "NODE",
    owner,
    kmsRoot: deployment.kmsRoot as `0x${string}`,
    genesisSize: deployment.genesisSize,
    maxMembers: 9,
  };
  const data =
    deployment.release === undefined
      ? membershipCreation(configuration)
      : releasedCreation(deployment.release, configuration);
  // An estimate at block 0 is too low, because the contract stores its block, and a zero is cheaper to store.
  const gas = `0x${(12_000_000).toString(16)}`;
  const { contractAddress } = await transact(anvil, { from: owner, data, gas });
  if (contractAddress === null) throw new Error("the contract was not created");
  const to = contractAddress;

  const appId: `0x${string}` = `0x${deployment.appId.replace(/^0x/, "")}`;
  const setAppId = AbiFunction.fromAbi(membershipAbi, "setAppId");
  const mint = AbiFunction.fromAbi(membershipAbi, "mint");
  const revoke = AbiFunction.fromAbi(membershipAbi, "revoke");
  const leave = AbiFunction.fromAbi(membershipAbi, "leave");
  await transact(anvil, { from: owner, to, data: AbiFunction.encodeData(setAppId, [appId]) });

  return {
    contract: to,
    async admit(wallets) {
      for (const wallet of wallets) {
        await anvil.rpc("anvil_setBalance", [wallet, `0x${(100n * ether).toString(16)}`]);
        const data = AbiFunction.encodeData(mint, [wallet as `0x${string}`]);
        await transact(anvil, { from: owner, to, data });
      }
    },
    async revoke(tokenId) {
      const data = AbiFunction.encodeData(revoke, [tokenId]);
      await transact(anvil, { from: owner, to, data });
    },
    async leave(wallet) {
      await anvil.rpc("anvil_impersonateAccount", [wallet]);
      await transact(anvil, { from: wallet, to, data: AbiFunction.encodeData(leave) });
      await anvil.rpc("anvil_stopImpersonatingAccount", [wallet]);
    },
  };
}

/** Resolves once the transaction is mined. @throws Error if it failed */
export async function transact(anvil: Pick<Anvil, "rpc">, request: object): Promise<Receipt> {
  const hash = await anvil.rpc<string>("eth_sendTransaction", [request]);
  for (;;) {
    const receipt = await anvil.rpc<Receipt | null>("eth_getTransactionReceipt", [hash]);
    if (receipt === null) {
      await anvil.rpc("evm_mine"); // if blocks come at intervals, do not wait for the next one
      continue;
    }
    if (receipt.status !== "0x1") throw new Error(`transaction ${hash} failed`);
    return receipt;
  }
}
