/**
 * Sends a transaction, and follows it until it is mined. An endpoint may accept a transaction and lose it, and the gas
 * price may rise above its bid. A lost one is sent again unchanged, and an underpriced one is replaced. All attempts
 * have the same nonce, so the chain executes at most one of them.
 */
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import * as Value from "ox/Value";
import type { Account, TransactionReceipt } from "viem";
import { type Endpoint, hexText, parseResult } from "../../node/src/chain/endpoints/rpc.ts";
import {
  type Bid,
  chooseFirstBid,
  fetchPrices,
  isUnderpriced,
  type Prices,
  raiseBid,
} from "./bids.ts";
import { describeError } from "./failure.ts";
import { withProgress } from "./progress.ts";
import { classifyRejection, sendOnce } from "./sendOnce.ts";
import { printError } from "./terminal.ts";
import { createViemActions, waitForReceipt } from "./viem.ts";

export type Pace = {
  /** How long to wait for a receipt before asking why there is none. */
  readonly checkEveryMs: number;
  readonly timeoutMs: number;
  readonly log: (text: string) => void;
};

export type Delivery = Partial<Pace> & {
  readonly account: Account;
  /** Completes "the transaction to …". */
  readonly purpose: string;
  readonly transaction: {
    readonly to: Hex.Hex;
    readonly data: Hex.Hex;
    readonly value: bigint;
    readonly gas: bigint;
    readonly nonce: number;
  };
  /** No attempt bids more, in wei per gas. */
  readonly priceMax: bigint;
  /** The same call with the same nonce, which an earlier run has sent. */
  readonly earlier?: Attempt | undefined;
  /** Whether it may outbid a different pending transaction that has its nonce. */
  readonly replaces?: boolean;
  /** Gets the hash of each attempt that is signed here. If it rejects, that attempt is not sent. */
  readonly beforeSend?: (hash: Hex.Hex) => Promise<void>;
};

export type Attempt = { readonly hash: Hex.Hex; readonly bid: Bid };

type Payload = Parameters<typeof sendOnce>[1];

type Progress = {
  readonly rpc: Endpoint;
  readonly delivery: Delivery;
  /** Any attempt may be the one that is mined. */
  readonly hashes: Set<Hex.Hex>;
  /** Keeps what is signed, because a hardware wallet asks its user for each signature. */
  readonly payloads: Map<string, Payload>;
};

type Diagnosis = {
  readonly text: string;
  /** The bid with which to send it again. */
  readonly bid?: Bid | undefined;
  readonly isNonceTaken?: boolean;
};

/** A bid is raised after this many checks, even if the endpoint suggests no higher one. */
const checksPerBid = 8;
/** One machine of an endpoint may report a nonce before another has the transaction. */
const takenChecksMin = 4;

/**
 * @returns the receipt, also of a transaction that reverted
 * @throws RpcRefusal if the first attempt is refused; Error if none is mined
 */
export async function deliverTransaction(
  rpc: Endpoint,
  delivery: Delivery,
): Promise<TransactionReceipt> {
  const { checkEveryMs = 15_000, timeoutMs = 600_000, log = printError } = delivery;
  const progress: Progress = { rpc, delivery, hashes: new Set(), payloads: new Map() };
  let attempt = delivery.earlier ?? (await sendFirst(progress));
  progress.hashes.add(attempt.hash);
  const endMs = performance.now() + timeoutMs;
  let [lastText, takenChecks] = ["", 0];
  for (let checks = 1; ; checks += 1) {
    const receipt = await withProgress(
      `Waiting for a block with the transaction to ${delivery.purpose}`,
      waitForReceipt(rpc, [...progress.hashes], checkEveryMs),
    );
    if (receipt !== null) return receipt;
    const { text, bid, isNonceTaken } = await diagnose(
      progress,
      attempt,
      checks % checksPerBid === 0,
    ).catch(
      (error: unknown): Diagnosis => ({ text: `cannot be looked up: ${describeError(error)}` }),
    );
    const state = `transaction ${attempt.hash} (nonce ${delivery.transaction.nonce}, to ${delivery.purpose}) ${text}`;
    takenChecks = isNonceTaken ? takenChecks + 1 : 0;
    if (takenChecks >= takenChecksMin)
      throw new Error(`the ${state}; check what that one did before you run this again`);
    if (performance.now() >= endMs)
      throw new Error(`the ${state}; it is not mined yet, but may still be`);
    if (text !== lastText || bid !== undefined) log(`The ${state}.`);
    lastText = text;
    if (bid !== undefined) attempt = (await sendAgain(progress, bid, log)) ?? attempt;
  }
}

async function sendFirst(progress: Progress): Promise<Attempt> {
  const { priceMax, replaces = false } = progress.delivery;
  const prices = await fetchPrices(progress.rpc);
  for (let bid = chooseFirstBid(prices, priceMax); ;) {
    try {
      return await send(progress, bid);
    } catch (error) {
      const [rejection, raised] = [classifyRejection(error), raiseBid(bid, prices, priceMax)];
      const isTooLow = rejection === "underpriced" || (replaces && rejection === "noncePending");
      if (!isTooLow || raised === null) throw error;
      bid = raised;
    }
  }
}

/** A failure does not end the wait, because an earlier attempt may still be mined. */
async function sendAgain(progress: Progress, bid: Bid, log: Pace["log"]): Promise<Attempt | null> {
  try {
    const attempt = await send(progress, bid);
    log(
      `Sent it again with the same nonce, for at most ${formatPrice(bid.maxFeePerGas)}: ${attempt.hash}`,
    );
    return attempt;
  } catch (error) {
    log(`It could not be sent again: ${describeError(error)}`);
    return null;
  }
}

async function diagnose(
  { rpc, delivery, hashes }: Progress,
  { hash, bid }: Attempt,
  isOverdue: boolean,
): Promise<Diagnosis> {
  const { account, transaction, priceMax } = delivery;
  const minedCount = await createViemActions(rpc).getTransactionCount({ address: account.address });
  const lookUp = (sent: Hex.Hex) => rpc.call("eth_getTransactionByHash", [sent]);
  if (minedCount > transaction.nonce) {
    const found = await Promise.all([...hashes].map(lookUp));
    return found.some((each) => each !== null)
      ? { text: `waits for its receipt from ${rpc.name}` }
      : { text: "has lost its nonce to another transaction of the account", isNonceTaken: true };
  }
  const prices = await fetchPrices(rpc);
  const raised = raiseBid(bid, prices, priceMax) ?? undefined;
  const isLow = isUnderpriced(bid, prices);
  if (isLow && raised !== undefined) return { text: describeLowBid(bid, prices), bid: raised };
  if ((await lookUp(hash)) === null) {
    // An earlier run may have been allowed a higher price.
    const allowed = bid.maxFeePerGas <= priceMax ? bid : chooseFirstBid(prices, priceMax);
    return { text: `is lost: ${rpc.name} does not know it`, bid: allowed };
  }
  if (isLow) {
    const limit = `it waits for a lower price, because this run pays at most ${formatPrice(priceMax)}`;
    return { text: `${describeLowBid(bid, prices)}; ${limit}` };
  }
  if (minedCount < transaction.nonce)
    return { text: `waits for the account's earlier transaction, with nonce ${minedCount}` };
  return { text: "waits for a block", bid: isOverdue ? raised : undefined };
}

function describeLowBid(bid: Bid, { price, tip }: Prices): string {
  return bid.maxFeePerGas < price
    ? `is underpriced: it bids ${formatPrice(bid.maxFeePerGas)}, and gas costs ${formatPrice(price)}`
    : `is underpriced: it tips ${formatPrice(bid.maxPriorityFeePerGas)}, and the usual tip is ${formatPrice(tip)}`;
}

function formatPrice(wei: bigint): string {
  return `${Value.formatGwei(wei)} gwei`;
}

async function send(progress: Progress, bid: Bid): Promise<Attempt> {
  const { rpc, hashes, payloads } = progress;
  const key = `${bid.maxFeePerGas} ${bid.maxPriorityFeePerGas}`;
  const payload = payloads.get(key) ?? (await sign(progress, bid));
  payloads.set(key, payload);
  const hash = parseResult(hexText, await sendOnce(rpc, payload), "a transaction") as Hex.Hex;
  hashes.add(hash);
  return { hash, bid };
}

/** A development chain signs for its unlocked accounts by itself. */
async function sign({ rpc, delivery, hashes }: Progress, bid: Bid): Promise<Payload> {
  const { account, transaction, beforeSend } = delivery;
  if (account.type !== "local") {
    const { to, data, ...amounts } = { ...transaction, ...bid };
    const fields = Object.entries(amounts).map(([name, amount]) => [name, Hex.fromNumber(amount)]);
    return { from: account.address, to, data, ...Object.fromEntries(fields) };
  }
  const chainId = await createViemActions(rpc).getChainId();
  const signed = await account.signTransaction({
    type: "eip1559",
    chainId,
    ...transaction,
    ...bid,
  });
  const hash = Hash.keccak256(signed);
  await beforeSend?.(hash);
  // It may be mined even if the endpoint's response is lost.
  hashes.add(hash);
  return signed;
}
