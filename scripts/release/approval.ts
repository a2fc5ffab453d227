/** Shows which compose hashes the contract allows, and how its owner changes that. */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import {
  type Endpoint,
  hexText,
  parseResult,
  RpcRefusal,
} from "../../node/src/chain/endpoints/rpc.ts";
import { decodeResult } from "../../node/src/lib/abiDecoding.ts";
import { fetchQuantity, openOutbox } from "../contracts/outbox.ts";

export type Change = "add" | "remove";

/** A call for the owner's own wallet or multisig. */
export type OwnerCall = {
  readonly to: string;
  readonly function: string;
  /** 0x and 64 hex digits. */
  readonly argument: string;
  readonly calldata: string;
};

export type Outcome =
  | { readonly kind: "already"; readonly chainId: number }
  | { readonly kind: "changed"; readonly chainId: number }
  /** The RPC endpoint has no unlocked account, or its unlocked account is not the owner. */
  | { readonly kind: "notSigned"; readonly chainId: number; readonly owner: string };

export type ChangeRequest = {
  readonly rpc: Endpoint;
  readonly contract: string;
  readonly change: Change;
  readonly composeHash: string;
  /** Time within which the transaction must be mined. */
  readonly timeoutMs: number;
};

const functions = {
  add: AbiFunction.fromAbi(membershipAbi, "addComposeHash"),
  remove: AbiFunction.fromAbi(membershipAbi, "removeComposeHash"),
  allowed: AbiFunction.fromAbi(membershipAbi, "allowedComposeHashes"),
  owner: AbiFunction.fromAbi(membershipAbi, "owner"),
} as const;

/** @param composeHash 64 hex digits, without 0x */
export function ownerCall(contract: string, change: Change, composeHash: string): OwnerCall {
  const argument = `0x${composeHash}` as const;
  return {
    to: contract,
    function: `${functions[change].name}(bytes32)`,
    argument,
    calldata: AbiFunction.encodeData(functions[change], [argument]),
  };
}

/**
 * Sends the change from the owner's account if that account is unlocked on the RPC endpoint, as on development chains.
 * Waits until the transaction is mined, and reads the setting back.
 *
 * @throws Error if the contract reverts, or does not exist
 * @throws ChainError chain.unreachable
 */
export async function changeApproval(request: ChangeRequest): Promise<Outcome> {
  const { rpc, contract, change, composeHash, timeoutMs } = request;
  await requireContract(rpc, contract);
  const chainId = Number(await fetchQuantity(rpc, "eth_chainId", []));
  const shouldBeAllowed = change === "add";
  if ((await isAllowed(rpc, contract, composeHash)) === shouldBeAllowed)
    return { kind: "already", chainId };

  const ownerResponse = await callContract(rpc, contract, AbiFunction.encodeData(functions.owner));
  const owner = decodeResult(functions.owner, ownerResponse).toLowerCase();
  if ((await findUnlockedAccount(rpc)) !== owner) return { kind: "notSigned", chainId, owner };

  const outbox = await openOutbox(rpc);
  const { calldata } = ownerCall(contract, change, composeHash);
  await outbox.send(`${change} the compose hash`, { to: contract, data: calldata });
  // Wait until the transaction is mined.
  await outbox.waitUntilMined(timeoutMs);
  if ((await isAllowed(rpc, contract, composeHash)) !== shouldBeAllowed) {
    throw new Error(
      `the transaction is mined, yet allowedComposeHashes returns ${!shouldBeAllowed}`,
    );
  }
  return { kind: "changed", chainId };
}

async function isAllowed(rpc: Endpoint, contract: string, composeHash: string): Promise<boolean> {
  const data = AbiFunction.encodeData(functions.allowed, [`0x${composeHash}`]);
  return decodeResult(functions.allowed, await callContract(rpc, contract, data));
}

/** The account that an outbox sends from, in lower case; `null` if the RPC endpoint has no unlocked account. */
async function findUnlockedAccount(rpc: Endpoint): Promise<string | null> {
  const accounts = await rpc.call("eth_accounts", []).catch((error: unknown) => {
    if (error instanceof RpcRefusal) return [];
    throw error;
  });
  const [firstAccount] = Array.isArray(accounts) ? accounts : [];
  return typeof firstAccount === "string" ? firstAccount.toLowerCase() : null;
}

async function requireContract(rpc: Endpoint, contract: string): Promise<void> {
  if ((await rpc.call("eth_getCode", [contract, "latest"])) !== "0x") return;
  throw new Error(`there is no contract at ${contract} on this chain`);
}

async function callContract(rpc: Endpoint, to: string, data: string): Promise<`0x${string}`> {
  const response = await rpc.call("eth_call", [{ to, data }, "latest"]);
  return parseResult(hexText, response, "eth_call of the membership contract") as `0x${string}`;
}
