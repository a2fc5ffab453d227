/** Imitates an RPC endpoint with two machines, one of which gets a block later than the other returns its receipts. */
import { createRandom } from "../../scripts/lib/random.ts";
import type { Anvil } from "./anvil.ts";
import type { Tamper } from "./rpcProxy.ts";
import { seed } from "./seed.ts";

/** The position of the block among the parameters. */
const blockPositions: Readonly<Record<string, number>> = {
  eth_call: 1,
  eth_estimateGas: 1,
  eth_getBalance: 1,
  eth_getBlockByNumber: 0,
  eth_getCode: 1,
  eth_getTransactionCount: 1,
};

/** For `lagMs` after each receipt, half of the reads go to a machine that lacks the receipt's block. */
export function behindReceipts(chain: Pick<Anvil, "url">, lagMs: number): Tamper {
  const random = createRandom(seed);
  const respond = (fields: object) => JSON.stringify({ jsonrpc: "2.0", id: 1, ...fields });
  let lag = { head: 0, endMs: 0 };
  return async ({ method, params }, forward) => {
    if (method === "eth_getTransactionReceipt") {
      const text = await forward();
      const { result } = JSON.parse(text) as { readonly result?: { readonly blockNumber: string } };
      if (result) lag = { head: Number(result.blockNumber) - 1, endMs: performance.now() + lagMs };
      return text;
    }
    if (performance.now() >= lag.endMs || random.chance(0.5)) return await forward();
    const head = `0x${lag.head.toString(16)}`;
    if (method === "eth_blockNumber") return respond({ result: head });
    const position = blockPositions[method];
    if (position === undefined) return await forward();
    const tag = params[position] ?? "latest";
    if (tag === "latest" || tag === "pending") {
      const body = respond({ method, params: params.toSpliced(position, 1, head) });
      const headers = { "content-type": "application/json" };
      return await (await fetch(chain.url, { method: "POST", headers, body })).text();
    }
    if (!(Number(tag) > lag.head)) return await forward();
    if (method === "eth_getBlockByNumber") return respond({ result: null });
    return respond({ error: { code: -32_000, message: "header not found" } });
  };
}
