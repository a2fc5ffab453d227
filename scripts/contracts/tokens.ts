/**
 * The contract calls with which an operator manages membership tokens. The operator holds the tokens and lends each to one node's wallet (the contract's `assign`), so that the operator can request a node's removal when the node itself no longer can.
 */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import type { Outbox } from "./outbox.ts";

/** The gas limit for calls to a contract that may not be mined yet, for which the chain cannot estimate gas. */
export const callGas = 400_000n;
const noWallet = `0x${"00".repeat(20)}` as const;

const functions = {
  mintNodeAccess: AbiFunction.fromAbi(membershipAbi, "mintNodeAccess"),
  assign: AbiFunction.fromAbi(membershipAbi, "assign"),
  retire: AbiFunction.fromAbi(membershipAbi, "retire"),
};

export type TokenAssignment = {
  /** The operator's name for the node. */
  readonly name: string;
  readonly wallet: string;
  readonly tokenId: bigint;
};

/** Encodes the call that mints a token, which the contract's owner makes. */
export function encodeMint(holder: string, name: string): `0x${string}` {
  return AbiFunction.encodeData(functions.mintNodeAccess, [holder as `0x${string}`, name]);
}

/**
 * Mints a token for the operator. The token can be lent before this transaction is mined: nonces fix the order of
 * transactions, and therefore the token ids.
 */
export async function mint(outbox: Outbox, contract: string, name: string): Promise<void> {
  const data = encodeMint(outbox.from, name);
  await outbox.send(`mint ${name}'s token`, { to: contract, gas: callGas, data });
}

export async function lend(outbox: Outbox, contract: string, loan: TokenAssignment): Promise<void> {
  const { name, wallet, tokenId } = loan;
  await outbox.send(`assign token ${tokenId} to ${name}'s wallet`, {
    to: contract,
    gas: callGas,
    data: AbiFunction.encodeData(functions.assign, [tokenId, wallet as `0x${string}`]),
  });
}

/** Asks for the removal of the node that is registered with the token. */
export async function retire(outbox: Outbox, contract: string, tokenId: bigint): Promise<void> {
  const data = AbiFunction.encodeData(functions.retire, [tokenId]);
  await outbox.send(`retire token ${tokenId}`, { to: contract, data });
}

/**
 * Encodes the call that unassigns a lent token. The token's holder makes it, once no node is registered with the token.
 */
export function encodeTakeBack(tokenId: bigint): `0x${string}` {
  return encodeAssign(tokenId, noWallet);
}

export function encodeAssign(tokenId: bigint, wallet: `0x${string}`): `0x${string}` {
  return AbiFunction.encodeData(functions.assign, [tokenId, wallet]);
}

/** Takes back a lent token, so that a node that has left cannot register with it again. */
export async function takeBack(outbox: Outbox, contract: string, tokenId: bigint): Promise<void> {
  await outbox.send(`take back token ${tokenId}`, { to: contract, data: encodeTakeBack(tokenId) });
}
