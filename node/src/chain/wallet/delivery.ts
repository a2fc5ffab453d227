/**
 * Sends transactions again until they are in a block, as an endpoint that
 * accepted one may have lost it.
 */
import { setTimeout as pause } from "node:timers/promises";
import { z } from "zod";
import { allFailedError, type Endpoints, failover, isFinal } from "../endpoints/failover.ts";
import { createBusyRetrier } from "../endpoints/retries.ts";
import { classifyError, type Endpoint, hexCount } from "../endpoints/rpc.ts";
import type { SentTransaction } from "./unmined.ts";

export type Delivery = {
  /**
   * Sends to all endpoints, so that an endpoint that withholds transactions causes no delay.
   *
   * @throws ChainError chain.unreachable when no endpoint could be reached; RpcRefusal when no endpoint accepted the
   * transaction
   */
  broadcast(raw: string): Promise<void>;
  /** Sends all unmined transactions again, and ignores refusals. */
  rebroadcast(): Promise<void>;
  /**
   * The transaction's receipt; null if there is none in time.
   * @param hashes its versions with different fees, to which the caller may add meanwhile
   */
  waitForReceipt(
    hashes: readonly string[],
    timeoutMs: number,
  ): Promise<NonNullable<Receipt> | null>;
};

const firstPauseMs = 10;
const pauseMsMax = 500;
const rebroadcastEveryMs = 2_000;
const slowdownMax = 15;

export const receiptSchema = z.object({ status: hexCount, blockNumber: hexCount }).nullable();
export type Receipt = z.infer<typeof receiptSchema>;

/**
 * @param unmined returns the pending transactions, lowest nonce first, because all later transactions wait for that one
 */
export function createDelivery(
  allEndpoints: readonly Endpoint[],
  unmined: () => readonly SentTransaction[],
): Delivery {
  const endpoints = failover(allEndpoints);
  const retryWhileBusy = createBusyRetrier();
  let lastRebroadcastMs = 0;
  /** Grows with each transaction in a row that is not mined in time, as when the chain has stopped. */
  let slowdown = 1;

  async function sendToAll(raw: string): Promise<void> {
    const method = "eth_sendRawTransaction";
    const sends = allEndpoints.map((endpoint) =>
      endpoint.call(method, [raw]).catch((error: unknown) => {
        if (classifyError(error) !== "known") throw error;
      }),
    );
    await Promise.any(sends).catch(({ errors }: AggregateError) => {
      throw errors.find(isFinal) ?? allFailedError(allEndpoints, errors, method);
    });
  }

  async function waitForReceipt(
    hashes: readonly string[],
    timeoutMs: number,
  ): Promise<NonNullable<Receipt> | null> {
    const startMs = performance.now();
    let pauseMs = firstPauseMs * slowdown;
    while (performance.now() - startMs < timeoutMs) {
      const receipts = await Promise.all(hashes.map((hash) => fetchReceipt(endpoints, hash)));
      const receipt = receipts.find((found) => found !== null) ?? null;
      if (receipt !== null) {
        slowdown = 1;
        return receipt;
      }
      if (performance.now() - Math.max(startMs, lastRebroadcastMs) >= rebroadcastEveryMs * slowdown)
        await rebroadcast();
      await pause(pauseMs);
      pauseMs = Math.min(pauseMs * 1.5, pauseMsMax * slowdown);
    }
    slowdown = Math.min(slowdown + 1, slowdownMax);
    return null;
  }

  async function rebroadcast(): Promise<void> {
    lastRebroadcastMs = performance.now();
    for (const { raw } of unmined()) {
      // If it was mined or replaced meanwhile, it is refused. Its receipt will show that.
      await broadcast(raw).catch(() => undefined);
    }
  }

  const broadcast = (raw: string) => retryWhileBusy(() => sendToAll(raw));
  return { broadcast, rebroadcast, waitForReceipt };
}

/** Returns null if the transaction is not mined, as far as the current endpoint knows. */
async function fetchReceipt(endpoints: Endpoints, hash: string): Promise<Receipt> {
  try {
    const receipt = receiptSchema.parse(await endpoints.call("eth_getTransactionReceipt", [hash]));
    if (receipt === null) endpoints.rotate();
    return receipt;
  } catch {
    return null; // unreachable for a moment, or not a receipt: the next round tries again
  }
}
