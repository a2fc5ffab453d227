/** Members that restart at other addresses than those they registered. */

import * as AbiEvent from "ox/AbiEvent";
import { expect, test } from "vitest";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { findBasePort, getNodePorts } from "../../scripts/clusterAccess/ports.ts";
import type { Command } from "../../scripts/lib/child.ts";
import { type Counter, getJson, increment, type Status } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import { patienceMs } from "../support/patience.ts";

type Row = { readonly endpoint: string; readonly wallet: string; readonly role: string };

const basePort = await findBasePort(3);
const host = "127.0.0.1";
const patience = { timeout: 60_000 };
const [first, third] = [0, 2];
/** Overrides the launcher's environment of the third node. */
let overrides: Readonly<Record<string, string>> = {};

const cluster = useCluster({
  basePort,
  adaptNode: (number: number, command: Command): Command =>
    number === third + 1 ? { ...command, env: { ...command.env, ...overrides } } : command,
});

const getUrl = (position: number): string => cluster.nodes[position]?.url ?? "";
const callRpc = (method: string, ...params: readonly unknown[]) =>
  createRpcEndpoint(cluster.rpcUrl, 0, patienceMs).call(method, params);
const isServing = async (url: string) => (await fetch(`${url}/health`).catch(() => null))?.ok;

async function restartThird(environment: Readonly<Record<string, string>>): Promise<void> {
  overrides = environment;
  await cluster.kill(third, "SIGKILL");
  await cluster.restart(third);
}

const names = ["BootAnnounced", "EndpointUpdated", "PeerEndpointUpdated"] as const;
const events = new Map(
  names.map((name) => [AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, name)), name]),
);

/** The contract's events since that block. A restart ends with an announcement. */
async function waitForAnnouncement(fromBlock: unknown): Promise<readonly string[]> {
  const address = cluster.deployment.contract;
  const fetchEventNames = async () => {
    const logs = await callRpc("eth_getLogs", { address, fromBlock, topics: [[...events.keys()]] });
    return (logs as { topics: `0x${string}`[] }[]).map(({ topics }) =>
      events.get(topics[0] ?? "0x"),
    );
  };
  await expect.poll(fetchEventNames, patience).toContain("BootAnnounced");
  return (await fetchEventNames()).map(String);
}

async function nextBlock(): Promise<string> {
  return `0x${(Number(await callRpc("eth_blockNumber")) + 1).toString(16)}`;
}

test("a member that restarts at the same addresses announces only its new boot to the contract", async () => {
  const from = await nextBlock();
  await restartThird({});
  await cluster.waitUntilServing(60_000);
  expect(await waitForAnnouncement(from)).toEqual(["BootAnnounced"]);
});

test("a member that is killed and restarts on other ports serves again, and is reachable on the new ports", async () => {
  const { value } = await increment(getUrl(first));
  const from = await nextBlock();
  const { http, peer } = getNodePorts(basePort, 50);
  const endpoint = `http://${host}:${http}`;
  await restartThird({
    ENDPOINT: endpoint,
    HTTP_PORT: `${http}`,
    PEER_ENDPOINT: `${host}:${peer}`,
    PEER_PORT: `${peer}`,
  });
  expect(await waitForAnnouncement(from)).toEqual([
    "PeerEndpointUpdated",
    "EndpointUpdated",
    "BootAnnounced",
  ]);
  await expect.poll(() => isServing(endpoint), patience).toBe(true);
  expect((await increment(endpoint)).value).toBe(value + 1);

  const listed = async () =>
    (await getJson<readonly Row[]>(`${getUrl(first)}/members`)).map((row) => row.endpoint);
  // Each node polls the chain at its own pace.
  await expect.poll(listed, patience).toContain(endpoint);
  // While another member is down, commits need this one.
  await cluster.kill(1, "SIGKILL");
  await expect
    .poll(
      () =>
        increment(getUrl(first)).then(
          () => true,
          () => false,
        ),
      patience,
    )
    .toBe(true);
  await cluster.restart(1);
  await cluster.waitUntilServing(60_000, [first, 1]);
});

test("a member that cannot pay to update its address serves at the old one, and reports the lack of gas", async () => {
  const { ENDPOINT: endpoint = "", PEER_ENDPOINT: peerEndpoint = "" } = overrides;
  const rows = await getJson<readonly Row[]>(`${getUrl(first)}/members`);
  const wallet = rows.find((row) => row.endpoint === endpoint)?.wallet;
  const [, port] = peerEndpoint.split(":");
  await callRpc("anvil_setBalance", wallet, "0x0");
  await restartThird({ ...overrides, PEER_ENDPOINT: `localhost:${port}` });

  await expect.poll(() => isServing(endpoint), patience).toBe(true);
  const waitingFor = async () =>
    (await getJson<Status & { readonly waitingFor?: string }>(`${endpoint}/status`)).waitingFor;
  const expectedMessage = `the contract lists ${host}:${port} as PEER_ENDPOINT, and could not be updated to localhost:${port}`;
  await expect
    .poll(waitingFor, patience)
    .toMatch(new RegExp(`${expectedMessage}: .*[Ii]nsufficient funds`));
  await getJson<Counter>(`${endpoint}/counter?consistency=linearizable`);

  await callRpc("anvil_setBalance", wallet, "0xde0b6b3a7640000");
  await expect.poll(waitingFor, patience).toBeUndefined();
  await expect.poll(() => isServing(endpoint), patience).toBe(true);
});
