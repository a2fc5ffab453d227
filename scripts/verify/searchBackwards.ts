/**
 * How commands use `searchLogs`. Some endpoints drop old events without saying so. A search that reaches the first block
 * is therefore not complete, unless it has seen its last page, which usually has the creation of a contract.
 */
import {
  type Endpoint,
  hexNumber,
  parseResult,
  RpcRefusal,
} from "../../node/src/chain/endpoints/rpc.ts";
import { ChainError } from "../../node/src/chain/errors.ts";
import { type LogQuery, searchLogs } from "../../node/src/runtime/contract/logRanges.ts";

export type Search<Item> = {
  readonly items: readonly Item[];
  readonly isComplete: boolean;
  /** The newest block that the search has not reached. */
  readonly nextBlock: bigint;
};

const requestsMax = 50;

/**
 * Each endpoint is searched from its own newest block. They agree on the contract's state, but the state's block may come
 * from one that is stuck, or lies.
 *
 * @throws ChainError, RpcRefusal
 */
export async function readSearchStart(rpc: Endpoint): Promise<bigint> {
  const response = await rpc.call("eth_blockNumber", []);
  return BigInt(parseResult(hexNumber, response, "eth_blockNumber"));
}

/** @param oldestBlock where an earlier search has ended */
export async function searchBackwards<Item>(
  read: LogQuery<Item>["read"],
  newestBlock: bigint,
  oldestBlock = 0n,
): Promise<Search<Item>> {
  const { items, end, nextBlock } = await searchLogs({
    fromBlock: oldestBlock,
    toBlock: newestBlock,
    read,
    requestsMax,
    // Endpoints refuse a range that is too large in many ways, including timeouts.
    isRefusal: (error) => error instanceof RpcRefusal || error instanceof ChainError,
  });
  const isComplete = end === "lastPage" || (end === "wholeSpan" && oldestBlock > 0n);
  return { items, isComplete, nextBlock };
}
