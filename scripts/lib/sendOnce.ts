/**
 * Sends a transaction to an endpoint. An error does not prove that the transaction was rejected: the response may have
 * been lost, and a retry is then refused as already known, or because of its nonce. A user who sees a failure would
 * send the transaction again and pay twice, so this searches for the transaction before it reports a failure.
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
type UnsignedTransaction = {
  readonly from: string;
  readonly nonce?: Hex;
  readonly to?: string;
  readonly data?: Hex;
  readonly value?: Hex;
};

/**
 * The delay before each lookup. An endpoint may consist of several machines, and one of them gets the transaction
 * before the rest.
 */
const lookupDelaysMs = [0, 250, 1_000] as const;
/** At least this many blocks are searched, because the clock of a development chain can jump. */
const searchedBlocksMin = 16;

/**
 * @returns the transaction's hash
 * @throws RpcRefusal; ChainError, whose message warns if the transaction may have been accepted
 */
export async function sendOnce(
  rpc: Endpoint,
  transaction: Hex | UnsignedTransaction,
): Promise<unknown> {
  const isSigned = typeof transaction === "string";
  const sentMs = performance.now();
  try {
    return await rpc.call(`eth_send${isSigned ? "Raw" : ""}Transaction`, [transaction]);
  } catch (error) {
    const kind = classifyError(error);
    if (isSigned && kind === "known") return Hash.keccak256(transaction);
    const isRefused = error instanceof RpcRefusal && kind === "answer";
    if (isRefused && !/nonce|replace/i.test(error.message)) throw error;
    let isAbsent = false;
    for (const waitMs of lookupDelaysMs) {
      await pause(waitMs);
      const lookup = isSigned
        ? findSigned(rpc, transaction)
        : findUnsigned(rpc, transaction, sentMs);
      const hash = await lookup.catch(() => undefined);
      if (typeof hash === "string") return hash;
      isAbsent = hash === null;
      if (kind === "busy" && !isAbsent) break;
    }
    if (isAbsent && (kind === "busy" || (error instanceof RpcRefusal && kind !== "known"))) {
      throw error;
    }
    const transactionLabel = isSigned ? Hash.keccak256(transaction) : `of ${transaction.from}`;
    const warning = `the transaction ${transactionLabel} may still be mined: check for it before you run this again`;
    const reason = describeError(error).replace("the chain cannot be reached: ", "");
    throw unreachable(`${reason}; ${warning}`, { cause: error });
  }
}

/** Why a chain has rejected a transaction. Chains give all rejections one code, so only their texts tell them apart. */
export function classifyRejection(
  error: unknown,
): "nonceUsed" | "noncePending" | "underpriced" | null {
  if (!(error instanceof RpcRefusal)) return null;
  if (/nonce too low/i.test(error.message)) return "nonceUsed";
  if (/replace/i.test(error.message)) return "noncePending";
  return /underpriced|fee ?too ?low|gas price (is )?(below|too low)|per gas less/i.test(
    error.message,
  )
    ? "underpriced"
    : null;
}

async function findSigned(rpc: Endpoint, transaction: Hex): Promise<string | null> {
  const hash = Hash.keccak256(transaction);
  return (await rpc.call("eth_getTransactionByHash", [hash])) === null ? null : hash;
}

const blockSchema = z.object({
  timestamp: hexCount.transform(Number),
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

/**
 * The chain signs this transaction, so its hash is unknown here. The blocks since it was sent are searched for a
 * transaction with the same nonce and call.
 */
async function findUnsigned(
  rpc: Endpoint,
  sent: UnsignedTransaction,
  sentMs: number,
): Promise<string | null> {
  const { from, nonce, to, data = "0x", value = "0x0" } = sent;
  if (nonce === undefined) return null;
  const toComparisonKey = (...parts: readonly unknown[]) => parts.join().toLowerCase();
  const sentKey = toComparisonKey(from, nonce, to, data, value);
  for await (const { transactions } of fetchBlocksSince(rpc, sentMs)) {
    const match = transactions.find(
      (candidate) =>
        toComparisonKey(
          candidate.from,
          candidate.nonce,
          candidate.to,
          candidate.input,
          candidate.value,
        ) === sentKey,
    );
    if (match !== undefined) return match.hash;
  }
  return null;
}

/** Yields the blocks that were mined since `sinceMs`, newest first, and then the pending block. */
async function* fetchBlocksSince(rpc: Endpoint, sinceMs: number) {
  const method = "eth_getBlockByNumber";
  const fetchBlock = async (tag: string) =>
    parseResult(blockSchema, await rpc.call(method, [tag, true]), method);
  const latest = Number(
    parseResult(hexCount, await rpc.call("eth_blockNumber", []), "eth_blockNumber"),
  );
  const elapsedSeconds = Math.ceil((performance.now() - sinceMs) / 1_000);
  let latestTimestamp: number | undefined;
  for (let depth = 0; depth < latest; depth += 1) {
    const block = await fetchBlock(`0x${(latest - depth).toString(16)}`);
    latestTimestamp ??= block.timestamp;
    if (depth >= searchedBlocksMin && latestTimestamp - block.timestamp > elapsedSeconds) break;
    yield block;
  }
  yield await fetchBlock("pending");
}
