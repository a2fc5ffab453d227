/** A declared contract on a real cluster, without the service `events`. */
import { resolve } from "node:path";
import { type Address, createPublicClient, erc20Abi, http } from "viem";
import { expect, test } from "vitest";
import { getJson } from "../support/clients.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";

const patience = { timeout: patienceMs };
const env = { SERVICES: resolve("test/support/services/faucet.ts"), SERVICES_ON: "counter" };
const cluster = useCluster({
  adaptNode: (_number, command) => ({ ...command, env: { ...command.env, ...env } }),
});
const ada = `0x${"ad".repeat(20)}` as const;

test("a service deploys its token, and gets each transfer once although its leader is killed", async () => {
  const leader = await leaderPosition(cluster);
  const url = cluster.nodes.find((_, position) => position !== leader)?.url;
  await expect.poll(() => getJson(`${url}/token`), patience).toMatch(/^0x/);
  async function give(amount: number): Promise<void> {
    const request = {
      method: "POST",
      body: String(amount),
      headers: { "idempotency-key": `gift-${amount}` },
    };
    await expect
      .poll(async () => (await fetch(`${url}/gifts/${ada}`, request)).status, patience)
      .toBe(200);
  }
  const readReceived = () => getJson<number[]>(`${url}/received/${ada}`);
  await give(1);
  await expect.poll(readReceived, patience).toEqual([1]);
  await Promise.all([2, 3, 4].map(give));
  await cluster.kill(leader, "SIGKILL");
  await give(5);
  await expect
    .poll(async () => (await readReceived()).toSorted(), patience)
    .toEqual([1, 2, 3, 4, 5]);

  const chain = createPublicClient({ transport: http(cluster.rpcUrl) });
  const token = { abi: erc20Abi, address: await getJson<Address>(`${url}/token`) };
  const filter = { eventName: "Transfer", args: { to: ada }, fromBlock: 0n } as const;
  const transfers = await chain.getContractEvents({ ...token, ...filter });
  expect(await readReceived()).toEqual(transfers.map(({ args }) => Number(args.value)));
});
