/**
 * A node whose own RPC endpoints lie or lag, in a cluster with normal ones. It follows a quorum of its endpoints, and
 * reports those that disagree. If too many lie, only this node is deceived.
 */

import { readFile } from "node:fs/promises";
import { afterAll, afterEach, beforeEach, expect, test } from "vitest";
import { localRpcUrl } from "../../scripts/clusterAccess/addresses.ts";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { type Counter, getJson, increment, type Status, startLoad } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import {
  type ClusterCallResult,
  forgeClusterResult,
  freezeHead,
} from "../support/forgedCluster.ts";
import { startRpcProxy, type Tamper } from "../support/rpcProxy.ts";

type NodeStatus = Status & { readonly chain: { readonly disagreeing: readonly string[] } };
type LogPage = { readonly entries: readonly { readonly index: number; readonly hash: string }[] };

const basePort = await findBasePort(3);
const patience = { timeout: 60_000, interval: 100 };
/** node3 has its own endpoints; the others use the chain's. */
const own = 2;

const proxies = await Promise.all([0, 1, 2].map(() => startRpcProxy(localRpcUrl(basePort))));
/** The environment of node3 at its next start. */
let environment: Readonly<Record<string, string>> = {
  RPC_URLS: proxies.map((proxy) => proxy.url).join(","),
  RPC_QUORUM: "2",
};

const url = (position: number): string => cluster.nodes[position]?.url ?? "";
const fetchStatus = (position: number) => getJson<NodeStatus>(`${url(position)}/status`);
const getProxyName = (proxy: number) => `rpc ${proxy + 1} (${new URL(getProxyUrl(proxy)).host})`;
const getProxyUrl = (proxy: number): string => proxies[proxy]?.url ?? "";

afterAll(() => Promise.all(proxies.map((proxy) => proxy.stop())));
const cluster = useCluster({
  basePort,
  adaptNode: (number, command) =>
    number === own + 1 ? { ...command, env: { ...command.env, ...environment } } : command,
});
beforeEach(async () => {
  // These tests need node3 to be a follower.
  while ((await fetchStatus(own)).role === "leader") await restart(own);
});
afterEach(async () => {
  for (const proxy of proxies) proxy.tamper((_, forward) => forward());
  await mine();
  await cluster.waitUntilServing(60_000);
});

const stranger = `0x${"5a".repeat(32)}` as const;

/** The same members with other boots. */
const rebooted = ({ members }: ClusterCallResult) =>
  members.map((member) => ({ ...member, bootKey: stranger }));
const others = ({ members, leader }: ClusterCallResult) =>
  members.filter(({ slot }) => slot !== leader);

const lies: readonly {
  readonly about: string;
  readonly lie: (state: ClusterCallResult) => ClusterCallResult;
}[] = [
  {
    about: "another leader in a later mandate",
    lie: (state) => ({
      ...state,
      mandate: state.mandate + 1n,
      leader: others(state)[0]?.slot ?? state.leader,
    }),
  },
  { about: "a roster without its leader's rival", lie: (state) => withoutOne(state) },
  {
    about: "another boot of each member",
    lie: (state) => ({ ...state, members: rebooted(state) }),
  },
  { about: "a far later mandate", lie: (state) => ({ ...state, mandate: state.mandate + 1_000n }) },
  {
    about: "a cold start",
    lie: (state) => ({
      ...state,
      mandate: state.mandate + 1n,
      coldMandate: state.mandate + 1n,
      members: rebooted(state),
    }),
  },
];

function withoutOne(state: ClusterCallResult): ClusterCallResult {
  const gone = others(state).at(-1);
  return { ...state, members: state.members.filter((member) => member !== gone) };
}

test.each(lies)(
  "an RPC endpoint that reports $about is outvoted and identified",
  async ({ lie }) => {
    const before = await fetchStatus(0);
    await tamper([0], forgeClusterResult(lie));

    await expect.poll(disagreeing, patience).toEqual([getProxyName(0)]);
    const written = await Promise.all([increment(url(own)), increment(url(0))]);
    for (const { term } of written) expect(term).toBe(before.term);
    expect(await fetchStatus(own)).toMatchObject({ term: before.term, leader: before.leader });

    expect(await disagreementsCounted(0)).toBeGreaterThanOrEqual(1);
    expect(await readFile(cluster.nodes[own]?.logFile ?? "", "utf8")).toContain(
      `"endpoint":"${getProxyName(0)}","says":`,
    );
    await tamper([0], (_, forward) => forward());
    await expect.poll(disagreeing, patience).toEqual([]);
  },
);

test("a lagging RPC endpoint does not keep the node from following the next leader", async () => {
  const before = await fetchStatus(0);
  await tamper([1], await freezeHead(cluster.rpcUrl));
  expect(await disagreeing()).toEqual([]);
  const leading = cluster.nodes.findIndex((node) => node.url === before.leader?.endpoint);
  await restart(leading);

  await expect
    .poll(async () => (await fetchStatus(own)).term, patience)
    .toBeGreaterThan(before.term);
  await expect.poll(disagreeing, patience).toEqual([getProxyName(1)]);
  const { term } = await increment(url(own));
  expect(term).toBeGreaterThan(before.term);
});

test("a node with two lying RPC endpoints out of three misleads no other member, and no acknowledged write is lost", async () => {
  const start = await increment(url(0));
  const load = startLoad([url(0), url(1)], 4);
  const { slot } = (await fetchStatus(own)).node;
  const withSelfAsLeader = (state: ClusterCallResult): ClusterCallResult => ({
    ...state,
    mandate: state.mandate + 1n,
    leader: slot ?? 0,
  });
  await tamper([0, 1], forgeClusterResult(withSelfAsLeader));
  await expect
    .poll(async () => (await fetchStatus(own)).term, patience)
    .toBeGreaterThan(start.term);
  await expect.poll(disagreeing, patience).toEqual([getProxyName(2)]);

  const atLie = load.acknowledged();
  await expect.poll(load.acknowledged, patience).toBeGreaterThan(atLie + 20);
  expect((await fetchStatus(own)).role).not.toBe("leader");
  for (const position of [0, 1]) {
    expect((await fetchStatus(position)).leader?.slot).not.toBe(slot);
  }
  await tamper([0, 1], (_, forward) => forward());
  await load.slowDuring(cluster.waitUntilServing(60_000));
  const { acknowledged } = await load.stop();
  await expect.poll(valueAt, patience).toBe(start.value + acknowledged.length);
});

test("a node whose only RPC endpoint lies misleads no other member, and commits nothing", async () => {
  environment = { RPC_URLS: getProxyUrl(0), RPC_QUORUM: "1" };
  await restart(own);
  const start = await increment(url(own));
  const load = startLoad([url(0), url(1)], 4);
  const { slot } = (await fetchStatus(own)).node;
  const alone = (state: ClusterCallResult): ClusterCallResult => ({
    ...state,
    mandate: state.mandate + 1n,
    leader: slot ?? 0,
    members: state.members.filter((member) => member.slot === slot),
  });
  await tamper([0], forgeClusterResult(alone));
  await expect
    .poll(async () => (await fetchStatus(own)).term, patience)
    .toBeGreaterThan(start.term);

  await expect(load.slowDuring(increment(url(own)))).rejects.toThrow(
    /503.*no active leader|503.*leader/s,
  );
  const atLie = load.acknowledged();
  await expect.poll(load.acknowledged, patience).toBeGreaterThan(atLie + 20);
  const fooled = await fetchStatus(own);
  expect(fooled.role).not.toBe("leader");
  // What it considers committed is what the others committed.
  expect(await hashAt(own, fooled.commitIndex)).toBe(await hashAt(0, fooled.commitIndex));

  await tamper([0], (_, forward) => forward());
  await load.slowDuring(cluster.waitUntilServing(60_000));
  const { acknowledged } = await load.stop();
  await expect.poll(valueAt, patience).toBe(start.value + acknowledged.length);
});

async function disagreeing(): Promise<readonly string[]> {
  return (await fetchStatus(own)).chain.disagreeing;
}

/** A linearizable read. It rejects while the leader changes because of this node. */
async function valueAt(): Promise<number> {
  return (await getJson<Counter>(`${url(own)}/counter`)).value;
}

async function disagreementsCounted(proxy: number): Promise<number> {
  const metrics = await (await fetch(`${url(own)}/metrics`)).text();
  const labels = `endpoint="${getProxyName(proxy)}"`;
  const line = metrics.split("\n").find((one) => one.includes(`disagreements_total{${labels}}`));
  return Number(line?.split(" ").at(-1) ?? 0);
}

async function hashAt(position: number, index: number): Promise<string | undefined> {
  const page = await getJson<LogPage>(`${url(position)}/log?from=${index}&limit=1`);
  return page.entries[0]?.hash;
}

async function tamper(which: readonly number[], how: Tamper): Promise<void> {
  for (const proxy of which) proxies[proxy]?.tamper(how);
  await mine();
}

/** Mines a block, because nodes read each block only once and see changed responses only with the next. */
async function mine(): Promise<void> {
  const body = JSON.stringify({ jsonrpc: "2.0", id: 1, method: "evm_mine", params: [] });
  const headers = { "content-type": "application/json" };
  await fetch(cluster.rpcUrl, { method: "POST", headers, body });
}

async function restart(position: number): Promise<void> {
  await cluster.kill(position, "SIGTERM");
  await cluster.restart(position);
  await cluster.waitUntilServing(60_000);
}
