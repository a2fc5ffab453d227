/** One member's RPC providers stay at an old block, in the production shape (protocol.md, 14.4 and 14.5). */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import { afterAll, expect, test } from "vitest";
import { get } from "../../scripts/clusterAccess/request.ts";
import { attemptMs } from "../support/clients.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";
import { createChainClient } from "./attacks/kit/contract.ts";

type Call = { readonly id: number; readonly method: string; readonly params: readonly unknown[] };

/** Both are by the path `/POSITION/PROVIDER`. */
const upstreams = new Map<string, string>();
const stuckAt = new Map<string, string>();

async function respond(path: string, call: Call): Promise<string> {
  const block = stuckAt.get(path) ?? "latest";
  if (call.method === "eth_getBlockByNumber" && Number(call.params[0]) > Number(block))
    return JSON.stringify({ jsonrpc: "2.0", id: call.id, result: null });
  const params = call.params.map((value) => (value === "latest" ? block : value));
  const response = await fetch(upstreams.get(path) ?? "", {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ ...call, params }),
  });
  return await response.text();
}

const proxies = [0, 1, 2].map(() =>
  createServer((request, response) => {
    json(request)
      .then((call) => respond(request.url ?? "", call as Call))
      .then(
        (text) => response.end(text),
        () => response.destroy(),
      );
  }).listen(0, "127.0.0.1"),
);
await Promise.all(proxies.map((proxy) => once(proxy, "listening")));
const ports = proxies.map((proxy) => (proxy.address() as AddressInfo).port);
afterAll(() => {
  for (const proxy of proxies) proxy.close();
});

const cluster = useCluster({
  production: true,
  adaptNode(number, command) {
    const { RPC_URLS = "" } = command.env;
    const urls = RPC_URLS.split(",").map((url, provider) => {
      const path = `/${number - 1}/${provider}`;
      upstreams.set(path, url);
      return `http://127.0.0.1:${ports[provider]}${path}`;
    });
    return { ...command, env: { ...command.env, RPC_URLS: urls.join() } };
  },
});

async function readHealth(position: number): Promise<unknown> {
  const { text } = await get(`${cluster.nodes[position]?.url}/health?verbose`, attemptMs);
  return JSON.parse(text);
}

async function restart(position: number): Promise<void> {
  await cluster.kill(position, "SIGKILL");
  await cluster.restart(position);
  for (const each of cluster.positions()) {
    await expect
      .poll(() => readHealth(each), { timeout: 2 * patienceMs, interval: 500 })
      .toMatchObject({ ok: true, channels: { ok: true } });
  }
}

test("a member with stuck providers gets its channels after restarts on both sides, and outlives the leader", async () => {
  const chain = createChainClient(cluster.rpcUrl, cluster.deployment.contract);
  const leader = await leaderPosition(cluster);
  const [other, stuck] = [(leader + 1) % 3, (leader + 2) % 3];
  const block = `${await chain.ask("eth_blockNumber")}`;
  // The other members now refuse a proof that names that block.
  await chain.ask("anvil_mine", "0xa", "0x78");
  await chain.ask("evm_setIntervalMining", 1);

  for (const provider of [0, 1, 2]) {
    stuckAt.set(`/${stuck}/${provider}`, block);
    await restart(other);
    await restart(stuck);
  }

  await cluster.kill(leader, "SIGKILL");
  await leaderPosition(cluster);
  const channels = { ok: false, missing: [{ cause: "unreachable" }] };
  for (const position of [other, stuck])
    await expect.poll(() => readHealth(position)).toMatchObject({ ok: true, channels });
}, 600_000);
