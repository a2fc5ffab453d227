/** A provider's free plan: ten blocks in a log query, and only the state of recent blocks. */
import { onTestFinished } from "vitest";
import { withinPlan } from "../../scripts/local/network/providers.ts";
import { rpc } from "./anvil.ts";
import { type RpcProxy, startRpcProxy, type Tamper } from "./rpcProxy.ts";

const keptStates = 128;
const stateMethods = ["eth_call", "eth_getCode", "eth_getBalance", "eth_getStorageAt"];

/** After this many blocks, no search through such a provider reaches an event, just as after a year. */
export const blocksOutOfReach = 600;

export async function startFreeProvider(url: string): Promise<RpcProxy> {
  const provider = await startRpcProxy(url);
  onTestFinished(provider.stop);
  const readHead = async () => Number(await rpc(url, "eth_blockNumber"));
  const gate = withinPlan({ callsPerSecond: 1_000_000, logBlocksMax: 10 }, readHead) as Tamper;
  provider.tamper(async (call, forward) => {
    const block = stateMethods.includes(call.method) ? Number(call.params.at(-1)) : Number.NaN;
    if (Number.isNaN(block) || block > (await readHead()) - keptStates) return gate(call, forward);
    return JSON.stringify({
      jsonrpc: "2.0",
      id: 1,
      error: { code: -32_000, message: "missing trie node" },
    });
  });
  return provider;
}
