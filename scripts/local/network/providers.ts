/** Imitates the limits and the occasional faults of real RPC providers, for a proxy in front of a development chain. */
import type { Gate, RpcCall, Tamper } from "./rpcProxy.ts";

/** What a provider allows one account. */
export type Plan = {
  readonly callsPerSecond: number;
  /** The most blocks that one `eth_getLogs` may cover. */
  readonly logBlocksMax: number;
};

/** An account may save up its calls for this long, and use them at once. */
const burstSeconds = 10;
/** A provider holds no keys, and nobody can steer its chain. But a service that deploys a contract must be able to fund its wallet. */
const developmentMethods =
  /^(anvil_(?!setBalance$)|evm_|hardhat_|personal_|eth_(accounts|sendTransaction|sign))/;

/** Imitates a healthy provider, which refuses the calls that go beyond an account's plan. */
export function withinPlan(plan: Plan, readHead: () => Promise<number>): Gate {
  const { callsPerSecond, logBlocksMax } = plan;
  const callsMax = burstSeconds * callsPerSecond;
  let [callsLeft, countedMs] = [callsMax, performance.now()];
  return async (call, forward) => {
    const nowMs = performance.now();
    callsLeft = Math.min(callsMax, callsLeft + ((nowMs - countedMs) / 1_000) * callsPerSecond);
    countedMs = nowMs;
    if (callsLeft < 1) {
      const message = `rate limit of ${callsPerSecond} calls per second exceeded`;
      return { status: 429, text: errorResponse(-32_005, message) };
    }
    callsLeft -= 1;
    if (developmentMethods.test(call.method))
      return errorResponse(-32_601, `the method ${call.method} is not available`);
    if (isLogRangeQuery(call) && (await countBlocks(call, readHead)) > logBlocksMax)
      return errorResponse(-32_602, `eth_getLogs is limited to a range of ${logBlocksMax} blocks`);
    return await forward();
  };
}

async function countBlocks({ params }: RpcCall, readHead: () => Promise<number>): Promise<number> {
  const [filter] = params as readonly [{ readonly fromBlock?: string; readonly toBlock?: string }?];
  const toNumber = async (block = "latest") => {
    if (block === "earliest") return 0;
    return block.startsWith("0x") ? Number(block) : await readHead();
  };
  return (await toNumber(filter?.toBlock)) - (await toNumber(filter?.fromBlock)) + 1;
}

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

/** The ways in which a healthy provider fails a single call. A tamper that throws closes the connection. */
export const passingFailures = {
  "a machine that lacks the block": async () => errorResponse(-32_000, "header not found"),
  "a machine that lacks the state": async () =>
    errorResponse(-32_603, "no state found for block number 606"),
  "an internal error": async () => errorResponse(-32_603, "internal error"),
  "a rate limit": async () => ({ status: 429, text: errorResponse(-32_016, "over rate limit") }),
  "a bad gateway": async () => ({ status: 502, text: "<h1>502 Bad Gateway</h1>" }),
  "a closed connection": () => Promise.reject(new Error("closed")),
} as const satisfies Readonly<Record<string, Gate>>;

/** Imitates Base's node while the proofs that it builds in the background are this many blocks behind. */
export function lateProofs(blocks: number, readHead: () => Promise<number>): Tamper {
  return async ({ method, params }, forward) => {
    if (method !== "eth_getProof") return await forward();
    const head = await readHead();
    const number = params[2] === "latest" ? head : Number(params[2]);
    if (number <= head - blocks) return await forward();
    return errorResponse(-32_603, `no state found for block number ${number}`);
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

export function errorResponse(code: number, message: string): string {
  return JSON.stringify({ jsonrpc: "2.0", id: 1, error: { code, message } });
}
