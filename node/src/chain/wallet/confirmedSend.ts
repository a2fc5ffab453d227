/**
 * Sends a service's transaction, and waits until it is confirmed. A service cannot take back what it does with the
 * outcome, so a quorum of the endpoints must report the same one, in a block with enough confirmations.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Mined } from "../../framework/service.ts";
import { type SignedTransaction, UnconfirmedError } from "../../runtime/hosting/sharedWallet.ts";
import { readNewestBlock } from "../contract/contractReader.ts";
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import { type Endpoint, parseResult } from "../endpoints/rpc.ts";
import { ChainError, unreachable } from "../errors.ts";
import { readFinalBlockNumber } from "../finality.ts";
import { type Delivery, receiptSchema } from "./delivery.ts";

export type ConfirmedSendOptions = {
  readonly endpoints: readonly Endpoint[];
  /** How many endpoints must report the same outcome, and after how many blocks, including the transaction's own. */
  readonly quorum: number;
  readonly confirmations: number;
  readonly minedTimeoutMs: number;
};

/** null while no version of the transaction is in a block. */
type Inclusion = { readonly mined: Mined; readonly isConfirmed: boolean } | null;

/** Timeout for a receipt that should already exist. */
const refusedReceiptTimeoutMs = 2_000;
const pauseMsMax = 2_000;
const blockAgeMsMax = 600_000;

/** @see SharedWallet.send */
export async function sendConfirmed(
  options: ConfirmedSendOptions,
  delivery: Delivery,
  signed: readonly SignedTransaction[],
): Promise<Mined | null> {
  const last = signed.at(-1);
  if (last === undefined) return null;
  const hashes = signed.map(({ hash }) => hash);
  const endMs = performance.now() + options.minedTimeoutMs;
  let inclusion: Inclusion | Error = null;
  let wasMined = false;
  for (let pauseMs = 50; ; pauseMs = Math.min(2 * pauseMs, pauseMsMax)) {
    let refusal: unknown = null;
    if (inclusion === null) {
      // If one of the versions is mined already, the broadcast is refused. Its receipt will show that.
      refusal = await delivery.broadcast(last.raw).catch((error: unknown) => error);
      // One endpoint's receipt only decides when to ask the quorum, which saves calls.
      const timeoutMs = refusal ? refusedReceiptTimeoutMs : endMs - performance.now();
      await delivery.waitForReceipt(hashes, timeoutMs);
    }
    inclusion = await readInclusion(options, hashes).catch((error: Error) => error);
    if (inclusion === null && refusal) throw refusal;
    if (inclusion !== null && !(inclusion instanceof Error)) {
      if (inclusion.isConfirmed) return inclusion.mined;
      wasMined = true;
    }
    if (performance.now() >= endMs) break;
    await pause(pauseMs);
  }
  if (wasMined) throw new UnconfirmedError(last.hash, "confirmations");
  if (inclusion instanceof Error) throw inclusion;
  return null;
}

/** @see SharedWallet.readFinal */
export function readFinal(
  { endpoints, quorum }: ConfirmedSendOptions,
  signed: readonly SignedTransaction[],
): Promise<Mined | null> {
  const hashes = signed.map(({ hash }) => hash);
  return readWithQuorum(endpoints, quorum, {
    async query(endpoint) {
      const finalBlock = await readFinalBlockNumber(endpoint);
      const mined = await fetchMined(endpoint, hashes);
      return mined !== null && mined.block <= finalBlock ? mined : null;
    },
    toKey: (mined) => JSON.stringify(mined),
    isPreferred: (mined) => mined !== null,
  }).catch((error: unknown) => {
    // Honest endpoints learn of finality at different times.
    if (error instanceof ChainError && error.fault.code === "chain.disputed") return null;
    throw error;
  });
}

/** Honest endpoints may be a block apart, so they need not agree that a transaction is still unconfirmed. */
async function readInclusion(
  { endpoints, quorum, confirmations }: ConfirmedSendOptions,
  hashes: readonly string[],
): Promise<Inclusion> {
  const responses = new Map<Endpoint, Promise<Inclusion>>();
  const query = (endpoint: Endpoint) => {
    const response = responses.get(endpoint) ?? fetchInclusion(endpoint, hashes, confirmations);
    responses.set(endpoint, response);
    return response;
  };
  const confirmed = await readWithQuorum(endpoints, quorum, {
    query,
    toKey: (inclusion) => JSON.stringify(inclusion),
    isPreferred: (inclusion) => inclusion?.isConfirmed === true,
  }).catch(() => null);
  if (confirmed?.isConfirmed) return confirmed;
  const included = await readWithQuorum(endpoints, quorum, {
    query,
    toKey: (inclusion) => JSON.stringify(inclusion?.mined ?? null),
    isPreferred: (inclusion) => inclusion !== null,
  });
  return included && { mined: included.mined, isConfirmed: false };
}

async function fetchInclusion(
  endpoint: Endpoint,
  hashes: readonly string[],
  confirmations: number,
): Promise<Inclusion> {
  // The head is read first, so that a reorganisation in between cannot add to the depth.
  const head = await readNewestBlock(endpoint);
  const mined = await fetchMined(endpoint, hashes);
  if (mined === null) return null;
  const isConfirmed = Number(head.number) - mined.block + 1 >= confirmations;
  // The wait for confirmations is not a failure, so a chain that has stopped would go unnoticed.
  if (!isConfirmed && Date.now() - head.timestampMs > blockAgeMsMax)
    throw unreachable(`${endpoint.name} has no new block to confirm ${mined.hash}`);
  return { mined, isConfirmed };
}

async function fetchMined(endpoint: Endpoint, hashes: readonly string[]): Promise<Mined | null> {
  const method = "eth_getTransactionReceipt";
  for (const hash of hashes.toReversed()) {
    const receipt = parseResult(receiptSchema, await endpoint.call(method, [hash]), method);
    if (receipt !== null)
      return { hash, block: Number(receipt.blockNumber), succeeded: BigInt(receipt.status) === 1n };
  }
  return null;
}
