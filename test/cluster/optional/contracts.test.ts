/** A declared contract on a real cluster, without the service `events`. */
import { resolve } from "node:path";
import { type Address, createPublicClient, createWalletClient, erc20Abi, http } from "viem";
import { expect, test } from "vitest";
import { getJson } from "../../support/clients.ts";
import { leaderPosition, useCluster } from "../../support/cluster.ts";
import { patienceMs } from "../../support/patience.ts";

const patience = { timeout: patienceMs };
const env = {
  SERVICES: resolve("test/support/optional/services/faucet.ts"),
  SERVICES_ON: "counter",
  ALLOW_RESTORE: "on",
};
const cluster = useCluster({
  adaptNode: (_number, command) => ({ ...command, env: { ...command.env, ...env } }),
});
const ada = `0x${"ad".repeat(20)}` as const;

test("a service deploys its token, and gets each transfer once although its leader is killed", async () => {
  const leader = await leaderPosition(cluster);
  const url = cluster.nodes.find((_, position) => position !== leader)?.url;
  // While the cluster is empty, it waits for a restore.
  await expect.poll(() => getJson(`${url}/token`), patience).toBeNull();
  await expect
    .poll(async () => (await fetch(`${url}/increment`, { method: "POST" })).status, patience)
    .toBe(200);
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
  await cluster.restart(leader);
});

test("an event waits while its service is full, and the member's status says so", async () => {
  const url = cluster.nodes[await leaderPosition(cluster)]?.url;
  const send = (method: string, path: string, body: unknown) =>
    expect
      .poll(
        async () =>
          (
            await fetch(url + path, {
              method,
              body: JSON.stringify(body),
              headers: { "content-type": "application/json" },
            })
          ).status,
        patience,
      )
      .toBe(200);
  const wallet = createWalletClient({ transport: http(cluster.rpcUrl) });
  const [account = ada] = await wallet.getAddresses();
  await send("POST", `/gifts/${account}`, 100);
  await expect
    .poll(() => getJson(`${url}/received/${account.toLowerCase()}`), patience)
    .not.toEqual([]);

  await send("PUT", "/@cluster/shares", { owner: "services/faucet", limit: 100 });
  const bob = `0x${"b0".repeat(20)}` as const;
  const address = await getJson<Address>(`${url}/token`);
  await wallet.writeContract({
    account,
    chain: null,
    address,
    abi: erc20Abi,
    functionName: "transfer",
    args: [bob, 7n],
  });
  await expect
    .poll(() => getJson(`${url}/status`), patience)
    .toMatchObject({
      away: [{ part: "contract faucet/token", reason: expect.stringContaining("share") }],
    });
  expect(await getJson(`${url}/received/${bob}`)).toEqual([]);
  await send("PUT", "/@cluster/shares", { owner: "services/faucet", limit: null });
  await expect.poll(() => getJson(`${url}/received/${bob}`), patience).toEqual([7]);
});
