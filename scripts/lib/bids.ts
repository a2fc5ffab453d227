/**
 * Chooses a transaction's fees. A chain accepts a replacement only if both of its fees are a tenth higher. So the first
 * bid stays below the price that the user has confirmed, which leaves room for two replacements.
 */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { createViemActions } from "./viem.ts";

/** In wei per gas. */
export type Bid = { readonly maxFeePerGas: bigint; readonly maxPriorityFeePerGas: bigint };

/** What the endpoint suggests now, in wei per gas. The price includes the tip. */
export type Prices = { readonly price: bigint; readonly tip: bigint };

export async function fetchPrices(rpc: Endpoint): Promise<Prices> {
  const viem = createViemActions(rpc);
  return { price: await viem.getGasPrice(), tip: await viem.estimateMaxPriorityFeePerGas() };
}

export function chooseFirstBid({ price, tip }: Prices, priceMax: bigint): Bid {
  const maxFeePerGas = min(priceMax, max((3n * priceMax) / 4n, (5n * price) / 4n));
  return { maxFeePerGas, maxPriorityFeePerGas: min(tip, maxFeePerGas) };
}

/** @returns null if no replacement within `priceMax` could be mined now */
export function raiseBid(bid: Bid, prices: Prices, priceMax: bigint): Bid | null {
  const usual = chooseFirstBid(prices, priceMax);
  const maxFeePerGas = max(usual.maxFeePerGas, (9n * bid.maxFeePerGas) / 8n + 1n);
  if (maxFeePerGas > priceMax || maxFeePerGas < prices.price - prices.tip) return null;
  const tip = max(prices.tip, 2n * bid.maxPriorityFeePerGas + 1n);
  return { maxFeePerGas, maxPriorityFeePerGas: min(tip, maxFeePerGas) };
}

export function isUnderpriced(bid: Bid, { price, tip }: Prices): boolean {
  return bid.maxFeePerGas < price || bid.maxPriorityFeePerGas < tip;
}

const min = (a: bigint, b: bigint) => (a < b ? a : b);
const max = (a: bigint, b: bigint) => (a > b ? a : b);
