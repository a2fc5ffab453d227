/**
 * The fees of transactions. They follow the endpoints' prices, up to a limit that neither a lying
 * endpoint nor a retry can raise.
 */
import { z } from "zod";
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import { type Endpoint, hexPrice, parseResult } from "../endpoints/rpc.ts";
import type { Fees } from "../signed/envelope.ts";

/** When a transaction is replaced, its fee may rise to at most this many times the current price. */
const overMarketMax = 5n;

const pricedBlockSchema = z.object({ baseFeePerGas: hexPrice });

/**
 * Returns a function for the current fees: the median of the endpoints' prices, as a single endpoint could make the
 * wallet spend everything. A slow endpoint counts with its last price.
 */
export function createFeeEstimator(
  endpoints: readonly Endpoint[],
  quorum: number,
): () => Promise<Fees> {
  const byEndpoint = new Map<Endpoint, Fees>();
  return async () => {
    await readWithQuorum(endpoints, quorum, {
      query: async (endpoint) => byEndpoint.set(endpoint, await fetchFees(endpoint)),
      toKey: () => "an answer of any kind",
    }).catch((error: unknown) => {
      // For a transaction, one endpoint that responds is enough.
      if (byEndpoint.size === 0) throw error;
    });
    const ascending = [...byEndpoint.values()].sort((a, b) =>
      a.maxFeePerGas < b.maxFeePerGas ? -1 : 1,
    );
    const [median] = ascending.slice(Math.floor((ascending.length - 1) / 2));
    if (median === undefined) throw new Error("no price after an answer");
    return median;
  };
}

async function fetchFees(endpoint: Endpoint): Promise<Fees> {
  const [block, tip] = await Promise.all([
    endpoint.call("eth_getBlockByNumber", ["latest", false]),
    endpoint.call("eth_maxPriorityFeePerGas", []),
  ]);
  const { baseFeePerGas } = parseResult(pricedBlockSchema, block, "eth_getBlockByNumber");
  const baseFee = BigInt(baseFeePerGas);
  const priority = BigInt(parseResult(hexPrice, tip, "eth_maxPriorityFeePerGas"));
  // Twice the base fee is enough for five full blocks in a row (EIP-1559: 12.5 % per block).
  return { maxFeePerGas: 2n * baseFee + priority, maxPriorityFeePerGas: priority };
}

/** @param max in wei per gas. A transaction below the current price is mined once prices have fallen. */
export function capFees(max: bigint, { maxFeePerGas, maxPriorityFeePerGas }: Fees): Fees {
  const lower = (price: bigint) => (price < max ? price : max);
  return { maxFeePerGas: lower(maxFeePerGas), maxPriorityFeePerGas: lower(maxPriorityFeePerGas) };
}

/**
 * Fees to replace a transaction that offered `before`: nodes require at least 10 % more.
 *
 * @param now the fees of a new transaction
 * @param max in wei per gas
 * @returns null when that exceeds `max`, or is so far above the current price that the fee cannot be the problem
 */
export function replacementFees(before: Fees, now: Fees, max: bigint): Fees | null {
  const raised = (price: bigint) => price + price / 4n + 1n;
  const higher = (a: bigint, b: bigint) => (a > b ? a : b);
  const fees = {
    maxFeePerGas: higher(raised(before.maxFeePerGas), now.maxFeePerGas),
    maxPriorityFeePerGas: higher(raised(before.maxPriorityFeePerGas), now.maxPriorityFeePerGas),
  };
  const isTooExpensive =
    fees.maxFeePerGas > max || fees.maxFeePerGas > now.maxFeePerGas * overMarketMax;
  return isTooExpensive ? null : fees;
}
