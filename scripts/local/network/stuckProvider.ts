/** Imitates a provider whose chain node has stopped following the chain, and still responds. */
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { errorResponse } from "./providers.ts";
import type { Tamper } from "./rpcProxy.ts";

const chainTimeoutMs = 10_000;
const movingTags: readonly unknown[] = ["latest", "pending", "safe", "finalized"];
/** The position of the block among each method's parameters. */
const blockPositions: Readonly<Record<string, number>> = {
  eth_getBlockByNumber: 0,
  eth_call: 1,
  eth_getBalance: 1,
  eth_getCode: 1,
  eth_getTransactionCount: 1,
  eth_getStorageAt: 2,
};

/** Its blocks and their state end with the block that is the newest at the first call. Other calls are forwarded. */
export function stuckAtHead(chainUrl: string): Tamper {
  const chain = createRpcEndpoint(chainUrl, 0, chainTimeoutMs);
  const encode = (fields: object) => JSON.stringify({ jsonrpc: "2.0", id: 1, ...fields });
  let head: unknown;
  return async ({ method, params }, forward) => {
    head ??= await chain.call("eth_blockNumber", []);
    if (method === "eth_blockNumber") return encode({ result: head });
    const position = blockPositions[method];
    if (position === undefined) return await forward();
    const block = params[position] ?? "latest";
    if (Number(block) > Number(head)) {
      return method === "eth_getBlockByNumber"
        ? encode({ result: null })
        : errorResponse(-32_000, "header not found");
    }
    if (!movingTags.includes(block)) return await forward();
    const response = await fetch(chainUrl, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: encode({ method, params: params.toSpliced(position, 1, head) }),
    });
    return await response.text();
  };
}
