/** Sends transactions from a development chain's unlocked account, and awaits them together. */

import { setTimeout as delay } from "node:timers/promises";
import * as Hex from "ox/Hex";
import { z } from "zod";
import {
  type Endpoint,
  hexNumber,
  parseResult,
  RpcRefusal,
} from "../../node/src/chain/endpoints/rpc.ts";
import { revertText } from "../../node/src/chain/errors.ts";
import { printError } from "../lib/terminal.ts";

/** More gas than any of the contracts needs for its deployment. */
export const creationGas = 16_000_000n;
/** anvil's first account, which sets up a development chain. */
export const developmentAccount = "0xf39fd6e51aad88f6f4ce6ab8827279cfffb92266";

export type DevelopmentChain = {
  readonly rpcUrl: string;
  readonly deployment: { readonly contract: string };
};

export type Call = {
  readonly to?: string;
  readonly data?: string;
  readonly value?: bigint;
  /**
   * The gas limit. If it is absent, the chain estimates it, and a call that would revert is not sent. It is required if
   * the target contract may not be mined yet.
   */
  readonly gas?: bigint;
};

export type Outbox = {
  readonly from: `0x${string}`;
  /**
   * @param purpose the purpose of the call, for error messages
   * @returns the transaction's nonce
   * @throws Error saying what cannot be done, and why
   */
  send(purpose: string, call: Call): Promise<number>;
  /**
   * Waits until all sent transactions are mined.
   * @throws Error naming the first call that failed or was not mined within `timeoutMs`
   */
  waitUntilMined(timeoutMs: number): Promise<void>;
};

type SentTransaction = {
  readonly purpose: string;
  readonly transaction: { readonly nonce: string };
  hash: string;
};

const accountsSchema = z.array(z.templateLiteral(["0x", z.string()]));
const hashSchema = z.string();
const receiptSchema = z.object({ status: hexNumber }).nullable();
const pollMs = 20;
const pollsPerLookup = 50;

/**
 * @param account an unlocked account of the RPC endpoint; by default its first one
 * @throws Error if the endpoint has no unlocked account
 */
export async function openOutbox(rpc: Endpoint, account?: string): Promise<Outbox> {
  const accounts = account === undefined ? await rpc.call("eth_accounts", []) : [account];
  const [from] = parseResult(accountsSchema, accounts, "eth_accounts");
  if (from === undefined) {
    throw new Error("the chain has no unlocked account; expected a development chain like anvil");
  }
  let nonce = Number(await fetchQuantity(rpc, "eth_getTransactionCount", [from, "pending"]));
  const sent: SentTransaction[] = [];
  return {
    from,
    async send(purpose, call) {
      const refuse = (error: Error): never => {
        throw new Error(`cannot ${purpose}: ${describeRpcError(error)}`, { cause: error });
      };
      const fields = { from, ...hexFields(call) };
      if (call.to !== undefined && call.gas === undefined) {
        await rpc.call("eth_call", [fields, "latest"]).catch(refuse);
      }
      const usedNonce = nonce++;
      const transaction = { ...fields, nonce: Hex.fromNumber(usedNonce) };
      const response = await rpc.call("eth_sendTransaction", [transaction]).catch(refuse);
      sent.push({
        purpose,
        transaction,
        hash: parseResult(hashSchema, response, "eth_sendTransaction"),
      });
      return usedNonce;
    },
    async waitUntilMined(timeoutMs) {
      const deadlineMs = performance.now() + timeoutMs;
      for (const sentTransaction of sent) await requireSuccess(rpc, sentTransaction, deadlineMs);
    },
  };
}

/** Calls any method that returns a quantity. */
export async function fetchQuantity(
  rpc: Endpoint,
  method: string,
  params: readonly unknown[],
): Promise<bigint> {
  return BigInt(parseResult(hexNumber, await rpc.call(method, params), method));
}

function describeRpcError(error: Error): string {
  const reverted = error instanceof RpcRefusal && error.revertData !== null;
  return reverted ? `the contract refused: ${revertText(error.revertData ?? "0x")}` : error.message;
}

function hexFields({ to, data, value, gas }: Call): Record<string, string> {
  return {
    ...(to === undefined ? {} : { to }),
    ...(data === undefined ? {} : { data }),
    ...(value === undefined ? {} : { value: Hex.fromNumber(value) }),
    ...(gas === undefined ? {} : { gas: Hex.fromNumber(gas) }),
  };
}

async function requireSuccess(rpc: Endpoint, sent: SentTransaction, deadlineMs: number) {
  for (let polls = 1; ; polls += 1) {
    const { purpose, hash } = sent;
    const response = await rpc.call("eth_getTransactionReceipt", [hash]);
    const receipt = parseResult(receiptSchema, response, "eth_getTransactionReceipt");
    if (receipt !== null && BigInt(receipt.status) === 1n) return;
    if (receipt !== null) throw new Error(`cannot ${purpose}: transaction ${hash} was reverted`);
    if (performance.now() > deadlineMs) {
      throw new Error(`cannot ${purpose}: transaction ${hash} was not mined in time`);
    }
    if (polls % pollsPerLookup === 0) await resendIfLost(rpc, sent);
    await delay(pollMs);
  }
}

/** The chain chooses the price anew, and the nonce stays. */
async function resendIfLost(rpc: Endpoint, sent: SentTransaction): Promise<void> {
  const { purpose, transaction, hash } = sent;
  if ((await rpc.call("eth_getTransactionByHash", [hash])) !== null) return;
  const name = `The transaction ${hash} (nonce ${Number(transaction.nonce)}, to ${purpose})`;
  try {
    sent.hash = hashSchema.parse(await rpc.call("eth_sendTransaction", [transaction]));
    printError(`${name} was lost, and is sent again: ${sent.hash}`);
  } catch (error) {
    printError(`${name} is lost, and could not be sent again: ${describeRpcError(error as Error)}`);
  }
}
