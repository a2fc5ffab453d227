/**
 * Hands a transaction to an endpoint. An error does not prove that it was not taken: the answer may have been lost, and
 * a second try is then refused as known, or for its nonce. Somebody who is told of a failure would send it again and
 * pay twice, so the transaction is looked for first.
 */
import { setTimeout as pause } from "node:timers/promises";
import * as Hash from "ox/Hash";
import type { Hex } from "ox/Hex";
import { z } from "zod";
import {
  classifyError,
  type Endpoint,
  hexCount,
  parseResult,
  RpcRefusal,
} from "../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../node/src/chain/errors.ts";
import { describeError } from "./failure.ts";

/** A transaction for a development chain to sign. */
type Unsigned = {
  readonly from: string;
  readonly nonce?: Hex;
  readonly to?: string;
  readonly data?: Hex;
  readonly value?: Hex;
};

/** The pauses before each look. An endpoint may be several machines, of which one has it first. */
const looksMs = [0, 250, 1_000] as const;
const blocksMax = 16;

/** @returns its hash @throws RpcRefusal; ChainError, which says so if the transaction may have been taken */
export async function sendOnce(rpc: Endpoint, transaction: Hex | Unsigned): Promise<unknown> {
  const isSigned = typeof transaction === "string";
  try {
    return await rpc.call(`eth_send${isSigned ? "Raw" : ""}Transaction`, [transaction]);
  } catch (error) {
    const kind = classifyError(error);
    if (isSigned && kind === "known") return Hash.keccak256(transaction);
    const isRefused = error instanceof RpcRefusal && kind === "answer";
    if (isRefused && !/nonce|replace/i.test(error.message)) throw error;
    let isAbsent = false;
    for (const waitMs of looksMs) {
      await pause(waitMs);
      const look = isSigned ? findSigned(rpc, transaction) : findUnsigned(rpc, transaction);
      const hash = await look.catch(() => undefined);
      if (typeof hash === "string") return hash;
      isAbsent = hash === null;
      if (kind === "busy" && !isAbsent) break;
    }
    if (isAbsent && (kind === "busy" || (error instanceof RpcRefusal && kind !== "known"))) {
      throw error;
    }
    const which = isSigned ? Hash.keccak256(transaction) : `of ${transaction.from}`;
    const doubt = `the transaction ${which} may be mined all the same: look for it before you run this again`;
    const reason = describeError(error).replace("the chain cannot be reached: ", "");
    throw unreachable(`${reason}; ${doubt}`, { cause: error });
  }
}

async function findSigned(rpc: Endpoint, transaction: Hex): Promise<string | null> {
  const hash = Hash.keccak256(transaction);
  return (await rpc.call("eth_getTransactionByHash", [hash])) === null ? null : hash;
}

const blockShape = z.object({
  transactions: z.array(
    z.object({
      hash: z.string(),
      from: z.string(),
      nonce: z.string(),
      to: z.string().nullish(),
      input: z.string(),
      value: z.string(),
    }),
  ),
});

/** Only the chain knows its hash, so the newest blocks are searched for the same nonce and call. */
async function findUnsigned(rpc: Endpoint, sent: Unsigned): Promise<string | null> {
  const { from, nonce, to, data = "0x", value = "0x0" } = sent;
  if (nonce === undefined) return null;
  const keyOf = (...parts: readonly unknown[]) => parts.join().toLowerCase();
  const wanted = keyOf(from, nonce, to, data, value);
  const newest = Number(
    parseResult(hexCount, await rpc.call("eth_blockNumber", []), "eth_blockNumber"),
  );
  const count = Math.min(blocksMax, newest);
  const mined = Array.from({ length: count }, (_, back) => `0x${(newest - back).toString(16)}`);
  for (const block of [...mined, "pending"]) {
    const method = "eth_getBlockByNumber";
    const { transactions } = parseResult(blockShape, await rpc.call(method, [block, true]), method);
    const found = transactions.find(
      (one) => keyOf(one.from, one.nonce, one.to, one.input, one.value) === wanted,
    );
    if (found !== undefined) return found.hash;
  }
  return null;
}
