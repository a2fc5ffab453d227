/** The occasional faults of real RPC endpoints, for a proxy before a development chain. */
import type { RpcCall, Tamper } from "./rpcProxy.ts";

/** As Infura, when the calls of the day are used up. */
export const overDailyLimit: Tamper = async () =>
  errorResponse(-32_005, "daily request count exceeded, request rate limited");

/** As proxyd, which stands before the endpoints of many rollups. @param calls how many are refused */
export function overRateLimit(calls: number): Tamper {
  let left = calls;
  return async (_, forward) => {
    left -= 1;
    return left >= 0 ? errorResponse(-32_016, "over rate limit") : await forward();
  };
}

/** As geth for a while after its start: it serves everything except receipts. */
export const stillIndexing: Tamper = async ({ method }, forward) =>
  method === "eth_getTransactionReceipt"
    ? errorResponse(-32_000, "transaction indexing is in progress")
    : await forward();

/** As a node that indexes events after their block: a range lacks those of the newest blocks. */
export function lateLogs(blocks: number): Tamper {
  let newest = 0;
  return async (call, forward) => {
    const text = await forward();
    const { result } = JSON.parse(text) as { readonly result?: unknown };
    if (call.method === "eth_getBlockByNumber") newest = Math.max(newest, readBlockNumber(result));
    if (!isRange(call) || !Array.isArray(result)) return text;
    const indexed = result.filter((log: Log) => Number(log.blockNumber) <= newest - blocks);
    return JSON.stringify({ jsonrpc: "2.0", id: 1, result: indexed });
  };
}

type Log = { readonly blockNumber: string };

function isRange({ method, params }: RpcCall): boolean {
  const [filter] = params as readonly [{ readonly blockHash?: string }?];
  return method === "eth_getLogs" && filter?.blockHash === undefined;
}

function readBlockNumber(block: unknown): number {
  return Number((block as { readonly number?: string } | null)?.number ?? 0);
}

function errorResponse(code: number, message: string): string {
  return JSON.stringify({ jsonrpc: "2.0", id: 1, error: { code, message } });
}
