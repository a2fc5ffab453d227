/** `connect` serves its clients while RPC providers fail, in the production shape. */
import { afterEach, expect, test } from "vitest";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { resolveAccess } from "../../scripts/store/openStore.ts";
import { openContract } from "../../scripts/verify/contract.ts";
import { leaderSeenBy } from "../support/clients.ts";
import { leaderPosition, setProvider, useCluster } from "../support/cluster.ts";
import { tryCli } from "../support/commandLine.ts";
import { startConnect } from "../support/connect.ts";
import { patienceMs } from "../support/patience.ts";
import { serveHttp } from "../support/servers.ts";

const cluster = useCluster({ production: true });
const positions = [0, 1, 2];
const connect = (args: readonly string[] = [], env = {}) =>
  startConnect(["--root", "dev", "--data-dir", cluster.layout.dataDir, ...args], { env });

afterEach(async () => {
  for (const number of [1, 2, 3]) await setProvider(cluster, number, "healthy");
});

/** @returns how many members serve six new connections */
async function countReachable(url: string): Promise<number> {
  const wallets = new Set<string>();
  for (let count = 0; count < 6; count += 1) {
    const request = { headers: { connection: "close" } };
    const response = await fetch(`${url}/status`, request).catch(() => null);
    if (response?.ok) wallets.add(JSON.parse(await response.text()).node.wallet);
  }
  return wallets.size;
}

async function restart(position: number): Promise<void> {
  await cluster.kill(position, "SIGKILL");
  await cluster.restart(position);
  await cluster.waitUntilServing(patienceMs);
}

test.each(["503", "hangs"] as const)(
  "connect starts, and verifies a restarted member, while the first provider of three fails: %s",
  async (behaviour) => {
    await setProvider(cluster, 1, behaviour);
    const { url } = await connect();
    await restart(2);
    await expect.poll(() => countReachable(url)).toBe(3);
  },
);

test.each(["503", "hangs"] as const)(
  "connect follows a rolling restart while all providers fail: %s",
  async (behaviour) => {
    const { url, output } = await connect();
    await expect.poll(() => countReachable(url)).toBe(3);
    for (const number of [1, 2, 3]) await setProvider(cluster, number, behaviour);
    for (const position of positions) {
      await restart(position);
      await expect.poll(() => countReachable(url)).toBe(3);
    }
    expect(output()).toMatch(/Using the last view of the contract for up to \d+ minutes/);
  },
  300_000,
);

test("connect fills in its key, and follows an election that only the members can read", async () => {
  const key = "a-key-that-is-secret";
  let isDown = false;
  const provider = await serveHttp(async (request, response) => {
    if (isDown || request.url !== `/${key}`) return void response.writeHead(401).end(request.url);
    const body = Buffer.concat(await request.toArray());
    const headers = { "content-type": "application/json" };
    response.end(await (await fetch(cluster.rpcUrl, { method: "POST", headers, body })).text());
  });
  const { url, output } = await connect(["--rpc", `${provider}/{key}`], { RPC_KEYS: key });
  await expect.poll(() => countReachable(url)).toBe(3);
  isDown = true;
  const leader = await leaderSeenBy(url);
  await restart(cluster.nodes.findIndex((node) => node.url === leader));
  await expect.poll(() => countReachable(url)).toBe(3);
  expect(output()).toContain("status 401");
  expect(output()).not.toContain(key);
});

test("connect follows an election that the contract has recorded and the members cannot read", async () => {
  const endpoint = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const contract = openContract([endpoint], cluster.deployment.contract);
  const readMandate = async () => (await contract.read()).view.mandate;
  const running = await connect();
  await expect.poll(() => countReachable(running.url)).toBe(3);
  const mandate = await readMandate();
  // The third provider is no quorum, but it still delivers the votes of the next election.
  for (const number of [1, 2])
    await cluster.faults.execute({ kind: "provider", number, behaviour: "503", only: "members" });
  const leader = await leaderPosition(cluster);
  await cluster.kill(leader, "SIGKILL");
  await expect.poll(readMandate).toBeGreaterThan(mandate);
  await cluster.restart(leader);

  await expect.poll(() => countReachable(running.url)).toBe(3);
  const started = await connect();
  await expect.poll(() => countReachable(started.url)).toBe(3);
  // `store` and the other commands verify the members of a local cluster themselves.
  expect((await resolveAccess({ dataDir: cluster.layout.dataDir })).others).toHaveLength(2);
  const { stdout } = await tryCli(["status", "--data-dir", cluster.layout.dataDir]);
  expect(stdout).toMatch(/Note: node.* cannot follow the chain/);
});
