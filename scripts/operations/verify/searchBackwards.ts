/**
 * Searches a chain's events back to the creation of a membership contract.
 *
 * Many endpoints limit the range of blocks in a request, and some drop old events without saying so. The search
 * therefore goes backwards, and is complete only once it has seen the event of the contract's creation.
 */
import { RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { ChainError } from "../../../node/src/chain/errors.ts";

export type BlockRange = { readonly fromBlock: bigint; readonly toBlock: bigint };
export type Page<Item> = { readonly items: readonly Item[]; readonly isLast: boolean };

export type Search<Item> = {
  readonly items: readonly Item[];
  readonly isComplete: boolean;
  /** The newest block that the search has not reached. */
  readonly nextBlock: bigint;
};

/** Limits that providers commonly set on the number of blocks in one request, largest first. */
const rangeSizes = [100_000n, 10_000n, 2_000n, 500n, 100n, 10n, 5n];
const requestsMax = 50;

export const oldEventsRemedy =
  "run `verify` with a further --rpc that returns the events of all blocks in one query, or move to a new contract, as in docs/move.md";

/** @param oldestBlock where an earlier search has ended */
export async function searchBackwards<Item>(
  fetchPage: (range: BlockRange) => Promise<Page<Item>>,
  newestBlock: bigint,
  oldestBlock = 0n,
): Promise<Search<Item>> {
  let items: readonly Item[] = [];
  const span = newestBlock - oldestBlock;
  const sizes = [span + 1n, ...rangeSizes.filter((size) => size <= span)];
  let toBlock = newestBlock;
  for (let requests = 0; requests < requestsMax && toBlock >= oldestBlock; requests += 1) {
    const [size] = sizes;
    if (size === undefined) break;
    const fromBlock = toBlock - oldestBlock < size ? oldestBlock : toBlock - size + 1n;
    const page = await fetchPage({ fromBlock, toBlock }).catch(nullIfRefused);
    if (page === null) {
      sizes.shift();
      continue;
    }
    items = items.concat(page.items);
    toBlock = fromBlock - 1n;
    if (page.isLast) return { items, isComplete: true, nextBlock: toBlock };
  }
  return { items, isComplete: oldestBlock > 0n && toBlock < oldestBlock, nextBlock: toBlock };
}

/** Endpoints refuse a range that is too large in many ways, including timeouts. */
function nullIfRefused(error: unknown): null {
  if (error instanceof RpcRefusal || error instanceof ChainError) return null;
  throw error;
}
