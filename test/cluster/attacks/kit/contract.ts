/** Calls to the contract by its owner and by attackers, from any address, whether mined or refused. */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import { createContractCalls } from "../../../../node/src/chain/contract/calls.ts";
import { createRpcEndpoint, RpcRefusal } from "../../../../node/src/chain/endpoints/rpc.ts";
import { revertText } from "../../../../node/src/chain/errors.ts";
import type { BootKey } from "../../../../node/src/consensus/state/ids.ts";
import type { Enclave } from "../../../../node/src/tee/own/enclave.ts";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import { openOutbox } from "../../../../scripts/contracts/outbox.ts";
import { rpc } from "../../../support/anvil.ts";
import { patienceMs } from "../../../support/patience.ts";

type Hex = `0x${string}`;
export type Receipt = { readonly status: string; readonly transactionIndex: string };

const gas = "0x1e8480";
const functions = {
  mint: AbiFunction.fromAbi(membershipAbi, "mint"),
  leave: AbiFunction.fromAbi(membershipAbi, "leave"),
  addComposeHash: AbiFunction.fromAbi(membershipAbi, "addComposeHash"),
  removeComposeHash: AbiFunction.fromAbi(membershipAbi, "removeComposeHash"),
  setRequireTcbUpToDate: AbiFunction.fromAbi(membershipAbi, "setRequireTcbUpToDate"),
};

export function createChainClient(rpcUrl: string, contract: string) {
  const endpoint = createRpcEndpoint(rpcUrl, 0, patienceMs);
  const reader = membershipReader(endpoint, contract);
  const callRpc = <T>(method: string, ...params: readonly unknown[]) =>
    rpc<T>(rpcUrl, method, params);

  async function sendAsOwner(purpose: string, data: Hex): Promise<void> {
    const outbox = await openOutbox(endpoint);
    await outbox.send(purpose, { to: contract, data });
    await outbox.waitUntilMined(patienceMs);
  }

  return {
    ask: callRpc,
    reader,
    accounts: () => callRpc<readonly Hex[]>("eth_accounts"),
    /** @returns the token, which that wallet owns; it gets ether too */
    async mint(wallet: string): Promise<bigint> {
      await callRpc("anvil_setBalance", wallet, "0x8ac7230489e80000");
      await sendAsOwner("mint", AbiFunction.encodeData(functions.mint, [wallet as Hex]));
      return (await reader.node(wallet)).tokenId;
    },
    allow: (hash: string) =>
      sendAsOwner("allow", AbiFunction.encodeData(functions.addComposeHash, [`0x${hash}`])),
    disallow: (hash: string) =>
      sendAsOwner("disallow", AbiFunction.encodeData(functions.removeComposeHash, [`0x${hash}`])),
    requireUpToDate: () =>
      sendAsOwner("require", AbiFunction.encodeData(functions.setRequireTcbUpToDate, [true])),
    leave: (wallet: string) => send(wallet, AbiFunction.encodeData(functions.leave)),
    send,
    /** The contract's custom error, in lower case; "accepted" if there is none. */
    async refusalOf(from: string, data: string): Promise<string> {
      try {
        await endpoint.call("eth_call", [{ from, to: contract, data, gas }, "latest"]);
        return "accepted";
      } catch (error) {
        if (!(error instanceof RpcRefusal)) throw error;
        return revertText(error.revertData ?? "0x").toLowerCase();
      }
    },
    receipt: (hash: string) => callRpc<Receipt | null>("eth_getTransactionReceipt", hash),
  };

  /** @returns the transaction's hash; it may not be mined, and may be reverted */
  async function send(from: string, data: string, gasPrice?: bigint): Promise<string> {
    await callRpc("anvil_impersonateAccount", from);
    const price = gasPrice === undefined ? {} : { gasPrice: `0x${gasPrice.toString(16)}` };
    return await callRpc("eth_sendTransaction", { from, to: contract, data, gas, ...price });
  }
}

/** The data that a node of that enclave sends to register. By default, nobody can reach the node. */
export async function encodeRegistration(
  enclave: Enclave,
  tokenId: bigint,
  bootKey: BootKey,
  endpoints: { readonly endpoint?: string; readonly peerEndpoint?: string } = {},
): Promise<string> {
  let encoded = "";
  const calls = createContractCalls(async ({ data }) => {
    encoded = data;
  }, enclave.keyProof);
  await calls.register(tokenId, {
    instanceId: `0x${enclave.instanceId}`,
    bootKey,
    quoteHash: `0x${"51".repeat(32)}`,
    endpoint: "http://127.0.0.1:1",
    peerEndpoint: "127.0.0.1:1",
    ...endpoints,
  });
  return encoded;
}
