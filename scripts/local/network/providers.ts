/** Imitates the occasional faults of real RPC providers, for a proxy in front of a development chain. */
import type { RpcCall, Tamper } from "./rpcProxy.ts";

/** Imitates Infura when the daily quota is used up. */
export const overDailyLimit: Tamper = async () =>
  errorResponse(-32_005, "daily request count exceeded, request rate limited");

/**
 * Imitates the rate limit of proxyd, which runs in front of the endpoints of many rollups.
 * @param calls how many calls are rejected
 */
export function overRateLimit(calls: number): Tamper {
  let remainingCalls = calls;
  return async (_, forward) => {
    remainingCalls -= 1;
    return remainingCalls >= 0 ? errorResponse(-32_016, "over rate limit") : await forward();
  };
}

/** Imitates geth shortly after its start, when it serves everything except receipts. */
export const stillIndexing: Tamper = async ({ method }, forward) =>
  method === "eth_getTransactionReceipt"
    ? errorResponse(-32_000, "transaction indexing is in progress")
    : await forward();

/** Imitates a chain node that indexes logs late: a range query omits the logs of the newest blocks. */
export function lateLogs(blocks: number): Tamper {
  let newestBlock = 0;
  return async (call, forward) => {
    const text = await forward();
    const { result } = JSON.parse(text) as { readonly result?: unknown };
    if (call.method === "eth_getBlockByNumber")
      newestBlock = Math.max(newestBlock, readBlockNumber(result));
    if (!isLogRangeQuery(call) || !Array.isArray(result)) return text;
    const indexed = result.filter((log: Log) => Number(log.blockNumber) <= newestBlock - blocks);
    return JSON.stringify({ jsonrpc: "2.0", id: 1, result: indexed });
  };
}

type Log = { readonly blockNumber: string };

function isLogRangeQuery({ method, params }: RpcCall): boolean {
  const [filter] = params as readonly [{ readonly blockHash?: string }?];
  return method === "eth_getLogs" && filter?.blockHash === undefined;
}

function readBlockNumber(block: unknown): number {
  return Number((block as { readonly number?: string } | null)?.number ?? 0);
}

function errorResponse(code: number, message: string): string {
  return JSON.stringify({ jsonrpc: "2.0", id: 1, error: { code, message } });
}
