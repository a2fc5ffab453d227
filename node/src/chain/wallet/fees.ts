/**
 * The fees of transactions. They follow the endpoints' prices, up to a limit that neither a lying
 * endpoint nor a retry can raise.
 */
import { z } from "zod";
import { readWithQuorum } from "../endpoints/quorumRead.ts";
import { type Endpoint, hexPrice, parseResult } from "../endpoints/rpc.ts";
import type { Fees } from "../signed/envelope.ts";

/** When a transaction is replaced, its fee may rise to at most this many times the current price. */
const marketPriceFactorMax = 5n;

const pricedBlockSchema = z.object({ baseFeePerGas: hexPrice });

/**
 * Returns a function that estimates the current fees. It takes the median of the endpoints' prices, because a single
 * lying endpoint could otherwise drain the wallet. For a slow endpoint, its last reported price is used.
 */
export function createFeeEstimator(
  endpoints: readonly Endpoint[],
  quorum: number,
): () => Promise<Fees> {
  const feesByEndpoint = new Map<Endpoint, Fees>();
  return async () => {
    await readWithQuorum(endpoints, quorum, {
      query: async (endpoint) => feesByEndpoint.set(endpoint, await fetchFees(endpoint)),
      toKey: () => "any response",
    }).catch((error: unknown) => {
      // For a transaction, one endpoint that responds is enough.
      if (feesByEndpoint.size === 0) throw error;
    });
    const ascending = [...feesByEndpoint.values()].sort((a, b) =>
      a.maxFeePerGas < b.maxFeePerGas ? -1 : 1,
    );
    const [median] = ascending.slice(Math.floor((ascending.length - 1) / 2));
    if (median === undefined) throw new Error("an endpoint responded, but no price was recorded");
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
 * Returns the fees to replace a transaction that offered `previousFees`. Ethereum nodes require at least 10 % more.
 *
 * @param marketFees the fees of a new transaction
 * @param max in wei per gas
 * @returns null when the new fee would exceed `max`, or is so far above the current price that the fee cannot be the
 * problem
 */
export function replacementFees(previousFees: Fees, marketFees: Fees, max: bigint): Fees | null {
  const fees = raiseFees(previousFees, marketFees);
  const isTooExpensive =
    fees.maxFeePerGas > max || fees.maxFeePerGas > marketFees.maxFeePerGas * marketPriceFactorMax;
  return isTooExpensive ? null : fees;
}

/** The fees of a replacement, without any limit. */
export function raiseFees(previousFees: Fees, marketFees: Fees): Fees {
  const raised = (price: bigint) => price + price / 4n + 1n;
  const higher = (a: bigint, b: bigint) => (a > b ? a : b);
  return {
    maxFeePerGas: higher(raised(previousFees.maxFeePerGas), marketFees.maxFeePerGas),
    maxPriorityFeePerGas: higher(
      raised(previousFees.maxPriorityFeePerGas),
      marketFees.maxPriorityFeePerGas,
    ),
  };
}
