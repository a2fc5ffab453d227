/**
 * An RPC endpoint that accepts transactions, returns their hashes and loses them. Nobody is told, and every later
 * transaction of the same wallet waits behind the gap.
 */

import { keccak256 } from "viem";
import { afterAll, expect, test } from "vitest";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { localRpcUrl } from "../../scripts/clusterAccess/addresses.ts";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { createBlockControls } from "../../scripts/local/chain/blocks.ts";
import { rpc } from "../support/anvil.ts";
import { getJson, increment } from "../support/clients.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";
import { startRpcProxy, type Tamper } from "../support/rpcProxy.ts";

const basePort = await findBasePort(3);
const proxy = await startRpcProxy(localRpcUrl(basePort));
afterAll(() => proxy.stop());
const cluster = useCluster({
  basePort,
  // Polls are as rare as with a provider's endpoints, because a change of leader does not wait for them.
  adaptNode: (_, command) => ({
    ...command,
    env: { ...command.env, RPC_URLS: proxy.url, CHAIN_POLL_MS: "" },
  }),
});

const dropTransactions: Tamper = async ({ method, params }, forward) => {
  if (method !== "eth_sendRawTransaction") return await forward();
  const hash = keccak256(params[0] as `0x${string}`);
  return JSON.stringify({ jsonrpc: "2.0", id: 1, result: hash });
};

test("the contract records the new leader, with little gas, after the chain drops transactions for eight seconds", async () => {
  const leading = await leaderPosition(cluster);
  const survivors = cluster.nodes.filter((_, position) => position !== leading);
  const wallets = await Promise.all(survivors.map(({ url }) => walletAt(url)));
  const before = await Promise.all(wallets.map(fetchBalance));

  proxy.tamper(dropTransactions);
  await cluster.kill(leading, "SIGKILL");
  await waitRealTime(8_000);
  proxy.tamper((_, forward) => forward());

  const served = async () => (await increment(survivors[0]?.url ?? "")).value;
  await expect.poll(() => served().catch(() => 0), { timeout: 60_000 }).toBeGreaterThan(0);
  const rpcEndpoint = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const chain = createBlockControls(rpcEndpoint, async () => cluster.deployment.contract);
  await expect
    .poll(chain.leaderUrl, { timeout: 60_000 })
    .toBeOneOf(survivors.map(({ url }) => url));
  const after = await Promise.all(wallets.map(fetchBalance));
  for (const [at, balance] of before.entries()) {
    expect(Number(balance - (after[at] ?? 0n))).toBeLessThan(Number(balance) / 100);
  }
});

async function walletAt(url: string): Promise<string> {
  const { node } = await getJson<{ readonly node: { readonly wallet: string } }>(`${url}/status`);
  return node.wallet;
}

async function fetchBalance(wallet: string): Promise<bigint> {
  return BigInt(await rpc<string>(cluster.rpcUrl, "eth_getBalance", [wallet, "latest"]));
}

/** Waits in real time, because this scenario is about an endpoint that fails for so long. */
async function waitRealTime(ms: number): Promise<void> {
  const end = performance.now() + ms;
  await expect.poll(() => performance.now(), { timeout: ms + 5_000 }).toBeGreaterThan(end);
}
