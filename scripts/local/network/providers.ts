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

/**
 * Imitates a chain node that indexes logs late: a range query omits the logs of the last `seconds`. The chain's time is
 * that of the newest block that the client has fetched, and goes on while no blocks are mined.
 */
export function lateLogs(seconds: number): Tamper {
  let newest = { timestamp: 0, seenMs: performance.now() };
  return async (call, forward) => {
    const text = await forward();
    const { result } = JSON.parse(text) as { readonly result?: unknown };
    const timestamp = call.method === "eth_getBlockByNumber" ? readTimestamp(result) : 0;
    if (timestamp > newest.timestamp) newest = { timestamp, seenMs: performance.now() };
    if (!isLogRangeQuery(call) || !Array.isArray(result)) return text;
    const now = newest.timestamp + (performance.now() - newest.seenMs) / 1_000;
    const indexed = result.filter((log: Log) => Number(log.blockTimestamp) <= now - seconds);
    return JSON.stringify({ jsonrpc: "2.0", id: 1, result: indexed });
  };
}

type Log = { readonly blockTimestamp: string };

function isLogRangeQuery({ method, params }: RpcCall): boolean {
  const [filter] = params as readonly [{ readonly blockHash?: string }?];
  return method === "eth_getLogs" && filter?.blockHash === undefined;
}

function readTimestamp(block: unknown): number {
  return Number((block as { readonly timestamp?: string } | null)?.timestamp ?? 0);
}

function errorResponse(code: number, message: string): string {
  return JSON.stringify({ jsonrpc: "2.0", id: 1, error: { code, message } });
}
