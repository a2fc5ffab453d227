/**
 * The bed's anvil. All calls go through this file, so it knows when the chain changes, and answers repeated reads from
 * memory until then. A run of `deploy` makes hundreds of them.
 */
import { createRpcEndpoint, type Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { startChain } from "../../../../scripts/deploy/rehearse.ts";
import type { Address } from "../../../../scripts/deploymentState/deployment.ts";
import { patienceMs } from "../../../support/patience.ts";

export type Transaction = {
  readonly from: string;
  readonly to: string;
  readonly data?: `0x${string}`;
  readonly value?: string;
};

export type BedChain = Awaited<ReturnType<typeof startBedChain>>;

const changingMethods = /^(?:eth_send|evm_|anvil_)/;
/** A block is final after two more. Old states stay in memory, where anvil would otherwise write them to disk. */
const anvilOptions = ["--slots-in-an-epoch", "1", "--auto-impersonate", "--prune-history", "400"];

export async function startBedChain() {
  const { url, stop } = await startChain(anvilOptions);
  let responses = new Map<string, unknown>();
  let changeCount = 0;
  let finalCount = 0;

  function withCache(endpoint: Endpoint): Endpoint {
    const call: Endpoint["call"] = async (method, params, takeItem) => {
      if (changingMethods.test(method)) return await change(endpoint, method, params);
      if (takeItem !== undefined) return await endpoint.call(method, params, takeItem);
      const key = JSON.stringify([method, params]);
      // A response that arrives after a change goes into the former map.
      const cache = responses;
      if (!cache.has(key)) cache.set(key, await endpoint.call(method, params));
      return cache.get(key);
    };
    return { name: endpoint.name, call };
  }

  async function change(endpoint: Endpoint, method: string, params: readonly unknown[]) {
    const response = await endpoint.call(method, params);
    if (method.startsWith("eth_send")) await endpoint.call("evm_mine", []);
    responses = new Map();
    changeCount += 1;
    return response;
  }

  const rpc = withCache(createRpcEndpoint(url, 0, patienceMs));
  // anvil's own mining may end after it has responded.
  await rpc.call("evm_setAutomine", [false]);
  return {
    url,
    rpc,
    stop,
    withCache,
    accounts: (await rpc.call("eth_accounts", [])) as readonly Address[],
    /** @throws Error if the transaction reverts, or its sender cannot pay for it */
    async send(transaction: Transaction): Promise<void> {
      const hash = await rpc.call("eth_sendTransaction", [{ ...transaction, gas: "0x100000" }]);
      if (Object(await rpc.call("eth_getTransactionReceipt", [hash])).status === "0x1") return;
      await rpc.call("eth_call", [transaction, "latest"]);
      throw new Error(`the transaction to ${transaction.to} has failed`);
    },
    /** anvil prunes states by their blocks' hashes, so a block that came twice would lose its state too early. */
    async revert(snapshot: unknown): Promise<void> {
      await rpc.call("evm_revert", [snapshot]);
      await rpc.call("anvil_setCoinbase", [`0xc0${`${changeCount}`.padStart(38, "0")}`]);
      await rpc.call("evm_mine", []);
    },
    /** @returns whether anything was not final yet */
    async finalize(): Promise<boolean> {
      if (finalCount === changeCount) return false;
      await rpc.call("anvil_mine", [2]);
      finalCount = changeCount;
      return true;
    },
    async readTimeMs(): Promise<number> {
      const block = await rpc.call("eth_getBlockByNumber", ["latest", false]);
      return Number(Object(block).timestamp) * 1_000;
    },
  };
}
