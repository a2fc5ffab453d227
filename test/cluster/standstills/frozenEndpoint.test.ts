/** An RPC endpoint that keeps responding from an old block must do no more harm than one that is down. */
import { afterAll, expect, test } from "vitest";
import { localRpcUrl } from "../../../scripts/clusterAccess/addresses.ts";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import { leaderPosition, useCluster } from "../../support/cluster.ts";
import { patienceMs } from "../../support/patience.ts";
import { startRpcProxy, type Tamper } from "../../support/rpcProxy.ts";
import { expectWrites, fetchHealth, rankMembers, waitForNewestVersion } from "./support.ts";

const basePort = await findBasePort(3);
const endpoints = await Promise.all([1, 2, 3].map(() => startRpcProxy(localRpcUrl(basePort))));
afterAll(() => Promise.all(endpoints.map(({ stop }) => stop())));
const cluster = useCluster({
  basePort,
  adaptNode: (number, command) => ({
    ...command,
    env: { ...command.env, RPC_URLS: endpoints[number - 1]?.url ?? "" },
  }),
});

test("a follower whose endpoint stays at an old block follows a handover, and reports its endpoint", async () => {
  await waitForNewestVersion(cluster);
  const [leader, other, frozen] = await rankMembers(cluster);
  const { result: block } = JSON.parse(await callChain("eth_blockNumber", [])) as {
    result: string;
  };
  endpoints[frozen]?.tamper(stayAt(block));
  expect(await fetchHealth(cluster, frozen)).not.toMatch(behind);

  await cluster.kill(leader, "SIGTERM");

  await expectWrites(cluster, [other, frozen]);
  await expect.poll(() => fetchHealth(cluster, frozen)).toMatch(behind);
  endpoints[frozen]?.tamper((_call, forward) => forward());
  await expect.poll(() => fetchHealth(cluster, frozen)).not.toMatch(behind);
  await cluster.restart(leader);
  await expectWrites(cluster, [leader]);
  await cluster.waitUntilServing(patienceMs);
});

test("a member that reads the chain rejoins two members whose endpoints stay at an old block", async () => {
  const [reader, ...frozen] = await rankMembers(cluster);
  const { result: block } = JSON.parse(await callChain("eth_blockNumber", [])) as {
    result: string;
  };
  for (const position of frozen) endpoints[position]?.tamper(stayAt(block));
  const restart = async (position: number, signal: "SIGTERM" | "SIGKILL") => {
    await cluster.kill(position, signal);
    await cluster.restart(position);
    await expectWrites(cluster, cluster.positions());
    await cluster.waitUntilServing(patienceMs);
  };

  await restart(reader, "SIGTERM");
  await restart(await leaderPosition(cluster), "SIGKILL");
  await restart(reader, "SIGKILL");

  for (const position of frozen)
    await expect.poll(() => fetchHealth(cluster, position)).toMatch(behind);
});

const behind = /endpoint[^"]* behind/;

function stayAt(block: string): Tamper {
  return async ({ method, params }) => {
    if (method === "eth_blockNumber")
      return JSON.stringify({ jsonrpc: "2.0", id: 1, result: block });
    return await callChain(
      method,
      params.map((param) => (param === "latest" ? block : param)),
    );
  };
}

async function callChain(method: string, params: readonly unknown[]): Promise<string> {
  const headers = { "content-type": "application/json" };
  const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method, params });
  return (await fetch(cluster.rpcUrl, { method: "POST", headers, body })).text();
}
