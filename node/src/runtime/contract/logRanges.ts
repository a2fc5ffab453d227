/**
 * The search for past events, for nodes and commands. It goes backwards through a span of blocks, in ranges as large as
 * the endpoint allows. Free plans allow only 5 to 10 blocks, so a search has a budget, and reports how it has ended.
 */
import { ClusterError } from "../../errors.ts";

/** Both blocks are included. */
export type BlockRange = { readonly fromBlock: bigint; readonly toBlock: bigint };

export type Page<Item> = {
  readonly items: readonly Item[];
  /** Whether older blocks are of no interest. */
  readonly isLast: boolean;
};

export type LogQuery<Item> = BlockRange & {
  readonly read: (range: BlockRange) => Promise<Page<Item>>;
  /** Refused requests count too. */
  readonly requestsMax: number;
  /** The size of the first range. By default, that is the whole span. */
  readonly rangeBlocks?: bigint;
  /** Whether a smaller range may avoid this error of `read`. By default, only for chain.tooLarge. */
  readonly isRefusal?: (error: unknown) => boolean;
};

export type LogSearch<Item> = {
  /** Those of the oldest range come first. */
  readonly items: readonly Item[];
  /** The newest block that the search has not reached. */
  readonly nextBlock: bigint;
  /** The size of range that the search has arrived at. */
  readonly rangeBlocks: bigint;
} & (
  | { readonly end: "lastPage" | "wholeSpan" | "outOfRequests" }
  /** The endpoint refuses even the smallest range. */
  | { readonly end: "refused"; readonly refusal: unknown }
);

/** Limits that providers commonly set on the number of blocks in one request, largest first. */
const rangeSizes = [100_000n, 10_000n, 2_000n, 500n, 100n, 10n, 5n];

/** @throws whatever `read` throws, except a refusal */
export async function searchLogs<Item>(query: LogQuery<Item>): Promise<LogSearch<Item>> {
  const { fromBlock, toBlock, read, requestsMax, isRefusal = isTooLarge } = query;
  let items: readonly Item[] = [];
  let nextBlock = toBlock;
  let rangeBlocks = query.rangeBlocks ?? toBlock - fromBlock + 1n;
  for (let requests = 0; nextBlock >= fromBlock; requests += 1) {
    if (requests >= requestsMax) return { end: "outOfRequests", items, nextBlock, rangeBlocks };
    const first = nextBlock - fromBlock < rangeBlocks ? fromBlock : nextBlock - rangeBlocks + 1n;
    try {
      const page = await read({ fromBlock: first, toBlock: nextBlock });
      items = page.items.concat(items);
      nextBlock = first - 1n;
      if (page.isLast) return { end: "lastPage", items, nextBlock, rangeBlocks };
    } catch (refusal) {
      if (!isRefusal(refusal)) throw refusal;
      const smaller = rangeSizes.find((size) => size < rangeBlocks);
      if (smaller === undefined) return { end: "refused", refusal, items, nextBlock, rangeBlocks };
      rangeBlocks = smaller;
    }
  }
  return { end: "wholeSpan", items, nextBlock, rangeBlocks };
}

export function isTooLarge(error: unknown): boolean {
  return error instanceof ClusterError && error.fault.code === "chain.tooLarge";
}
