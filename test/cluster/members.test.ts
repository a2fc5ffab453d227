/** A cluster of real processes. Members join and leave while clients use it. */

import * as AbiFunction from "ox/AbiFunction";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { findBasePort } from "../../scripts/clusterAccess/ports.ts";
import { readRecord } from "../../scripts/clusterAccess/record.ts";
import { membershipReader } from "../../scripts/contracts/membership.ts";
import { openOutbox } from "../../scripts/contracts/outbox.ts";
import type { Cluster } from "../../scripts/local/clusterType.ts";
import type { ClusterOptions } from "../../scripts/local/context.ts";
import { startCluster } from "../../scripts/local/launch.ts";
import { isCoreRun } from "../levels/levels.ts";
import {
  type Counter,
  getJson,
  increment,
  type Load,
  leaderSeenBy,
  startLoad,
} from "../support/clients.ts";
import { sharedFolder } from "../support/folders.ts";
import { patienceMs } from "../support/patience.ts";

type Status = {
  readonly role: string;
  readonly term: number;
  readonly leader: { readonly endpoint: string } | null;
  readonly members: number;
  readonly quorum: number;
};
type Row = { readonly endpoint: string; readonly role: string; readonly slot: number };

const patience = { timeout: 60_000 };
/** A node can leave once the others' logs have a later entry. Without writes, this is the next mark. */
const nodeEnvironment = { CHECKPOINT_MS: "200" };

const statusAt = (url: string) => getJson<Status>(`${url}/status`);
const counterAt = (url: string) => getJson<Counter>(`${url}/counter?consistency=linearizable`);

type Options = Omit<ClusterOptions, "dataDir">;

/** A cluster for the tests of one `describe`. Each test goes on from the state that the one before has left. */
function useRestartableCluster(first: Options) {
  const dataDir = sharedFolder();
  let running: Cluster | undefined;
  beforeAll(async () => {
    running = await startCluster({ dataDir, basePort: await findBasePort(5), ...first });
  });
  afterAll(() => running?.stop());
  return {
    getCluster: () => running ?? expect.unreachable(),
    async restart(options: Options = {}): Promise<Cluster> {
      await running?.stop();
      running = await startCluster({ dataDir, ...options });
      return running;
    },
  };
}

function getUrl({ nodes }: Cluster, position: number): string {
  return nodes[position]?.url ?? "";
}

function getUrls(cluster: Cluster): readonly string[] {
  return cluster.positions().map((position) => getUrl(cluster, position));
}

async function leaderPosition(cluster: Cluster): Promise<number> {
  const [first = ""] = getUrls(cluster);
  const leader = await leaderSeenBy(first);
  return cluster.nodes.findIndex(({ url }) => url === leader);
}

/** Waits until every member lists the same ones: a leader, and followers. */
async function expectSameMembers(cluster: Cluster): Promise<void> {
  const urls = getUrls(cluster);
  const agreed = {
    urls: [...urls].sort(),
    roles: [...urls.slice(1).map(() => "follower"), "leader"],
    members: urls.length,
    quorum: Math.floor(urls.length / 2) + 1,
  };
  const seenBy = async (url: string) => {
    const rows = await getJson<readonly Row[]>(`${url}/members`);
    const { members, quorum } = await statusAt(url);
    const listed = rows.map(({ endpoint }) => endpoint).sort();
    return { urls: listed, roles: rows.map(({ role }) => role).sort(), members, quorum };
  };
  for (const url of urls) await expect.poll(() => seenBy(url), patience).toEqual(agreed);
}

async function revokeToken(cluster: Cluster, position: number): Promise<void> {
  const { rpcUrl, deployment, layout } = cluster;
  const rpc = createRpcEndpoint(rpcUrl, 0, patienceMs);
  const { nodes = [] } = readRecord(layout.record) ?? {};
  const { contract } = deployment;
  const wallet = nodes.find(({ number }) => number === position + 1)?.wallet;
  const { tokenId } = await membershipReader(rpc, contract).node(wallet ?? "");
  const outbox = await openOutbox(rpc);
  const data = AbiFunction.encodeData(AbiFunction.fromAbi(membershipAbi, "revoke"), [tokenId]);
  await outbox.send("revoke a token", { to: contract, data });
  await outbox.waitUntilMined(patienceMs);
}

async function waitForAcks(load: Load, more: number): Promise<void> {
  const target = load.acknowledged() + more;
  await expect.poll(() => load.acknowledged(), patience).toBeGreaterThanOrEqual(target);
}

/** Each call added 1. If the responses are 1, 2, 3, …, none was lost or counted twice. */
async function expectNothingLost(load: Load, cluster: Cluster): Promise<number> {
  const { acknowledged } = await load.stop();
  const values = acknowledged.map(({ value }) => value).sort((a, b) => a - b);
  expect(values).toEqual(acknowledged.map((_, before) => before + 1));
  for (const url of getUrls(cluster)) {
    await expect.poll(async () => (await counterAt(url)).value).toBe(acknowledged.length);
  }
  return acknowledged.length;
}

async function expectMembersAndValue(
  again: Cluster,
  positions: readonly number[],
  value: number,
): Promise<void> {
  expect(again.positions()).toEqual(positions);
  await expectSameMembers(again);
  for (const [before, url] of getUrls(again).entries()) {
    expect((await increment(url)).value).toBe(value + before + 1);
  }
}

describe("with the default settings", () => {
  const { getCluster, restart } = useRestartableCluster({ nodeCount: 3 });

  test("a cluster under load grows to five, drops two members including the leader, and loses nothing", async () => {
    const cluster = getCluster();
    // Clients also try nodes that have left. Those do not answer.
    const urls = [...getUrls(cluster)];
    const load = startLoad(urls, 6);

    for (const expected of [3, 4]) {
      await waitForAcks(load, 50);
      const hasFullLoad = !isCoreRun && expected === 3;
      const position = await (hasFullLoad ? cluster.join() : load.slowDuring(cluster.join()));
      expect(position).toBe(expected);
      expect((await statusAt(getUrl(cluster, position))).role).toMatch(/^(follower|leader)$/);
      urls.push(getUrl(cluster, position));
    }
    await expectSameMembers(cluster);

    const leader = await leaderPosition(cluster);
    const other = [1, 2].find((position) => position !== leader) ?? 1;
    for (const position of [leader, other]) {
      await waitForAcks(load, 50);
      await cluster.leave(position);
      expect(cluster.nodes[position]?.pid()).toBeNull();
    }
    await waitForAcks(load, 50);
    const remaining = [0, 1, 2, 3, 4].filter((at) => at !== leader && at !== other);
    expect(cluster.positions()).toEqual(remaining);
    await expectSameMembers(cluster);

    const value = await expectNothingLost(load, cluster);
    await expectMembersAndValue(await restart(), remaining, value);
  });

  test("a start does not wait for a node whose token was revoked, and can forget it", async () => {
    const cluster = getCluster();
    const [first = 0, second = 0, revoked = 0] = cluster.positions();
    const { value } = await counterAt(getUrl(cluster, first));
    const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
    const reader = membershipReader(rpc, cluster.deployment.contract);
    const [owner, { members }] = [await reader.owner(), await reader.membership()];
    const { wallet } = members.find(({ endpoint }) => endpoint === getUrl(cluster, revoked)) ?? {};
    const readEther = async (account = "") =>
      Number(await rpc.call("eth_getBalance", [account, "latest"])) / 1e18;
    const total = (await readEther(owner)) + (await readEther(wallet));
    await revokeToken(cluster, revoked);
    await expect
      .poll(async () => (await statusAt(getUrl(cluster, first))).members, patience)
      .toBe(2);
    // The owner holds the token, and gets the member's ether.
    await expect.poll(() => readEther(owner), patience).toBeCloseTo(total, 1);
    const load = startLoad(getUrls(cluster), 1);
    await waitForAcks(load, 1);
    const { acknowledged } = await load.stop();

    const lines: string[] = [];
    const again = await restart({ report: (line) => lines.push(line) });
    expect(lines.join("\n")).toMatch(
      new RegExp(`node${revoked + 1} +revoked by the owner, .*leave ${revoked + 1} --forget`),
    );
    expect((await increment(getUrl(again, first))).value).toBe(value + acknowledged.length + 1);
    await expect(again.leave(revoked)).rejects.toThrow(
      "(its state on the contract: revoked); --forget stops",
    );

    await again.leave(revoked, { forget: true });
    expect(again.positions()).toEqual([first, second]);
    expect(again.nodes[revoked]?.pid()).toBeNull();
  });
});

describe("with REMOVE_AFTER_MS", () => {
  const { getCluster, restart } = useRestartableCluster({
    nodeCount: 3,
    nodeEnvironment: { REMOVE_AFTER_MS: "10000" },
  });

  test("a member that is down for too long is removed, and rejoins as a new member", async () => {
    const cluster = getCluster();
    const slots = async () => {
      const rows = await getJson<readonly Row[]>(`${getUrl(cluster, 0)}/members`);
      return rows.filter(({ role }) => role !== "pending").map(({ slot }) => slot);
    };
    const before = await slots();
    await increment(getUrl(cluster, 2));
    await cluster.kill(2, "SIGKILL");
    await expect.poll(async () => (await slots()).length, patience).toBe(2);
    expect((await increment(getUrl(cluster, 0))).value).toBe(2);
    await expect(cluster.leave(2)).rejects.toThrow(
      "node3 is not a member (its state on the contract: left)",
    );

    await cluster.restart(2);
    await cluster.waitUntilServing(60_000);
    await expectSameMembers(cluster);
    // A freed slot stays unused for long, so a new slot shows that the node registered again.
    expect((await slots()).filter((slot) => !before.includes(slot))).toHaveLength(1);
    expect((await increment(getUrl(cluster, 2))).value).toBe(3);
  });

  test("stopping the cluster during a leave does not harm the other members", async () => {
    // The default settings need another start, which the core run saves.
    const cluster = isCoreRun ? getCluster() : await restart();
    const { value } = await counterAt(getUrl(cluster, 0));
    const leaving = cluster.leave(2).catch(() => undefined);
    await expect.poll(async () => (await statusAt(getUrl(cluster, 0))).members, patience).toBe(2);
    await cluster.stop();
    await leaving;

    const again = await restart(isCoreRun ? { nodeEnvironment } : {});
    await expect.poll(() => again.positions(), patience).toEqual([0, 1]);
    await expectSameMembers(again);
    expect((await increment(getUrl(again, 1))).value).toBe(value + 1);
  });
});

describe("while a member is down", () => {
  const { getCluster, restart } = useRestartableCluster({ nodeCount: 3, nodeEnvironment });

  test("a leave waits until the remaining members have a quorum", async () => {
    const cluster = getCluster();
    await cluster.kill(1, "SIGKILL");
    const lines: string[] = [];
    const onLine = (line: string) => lines.push(line);

    const tooEarly = cluster.leave(2, { onProgress: onLine, timeoutMs: 3_000 });

    await expect(tooEarly).rejects.toThrow(/a quorum without it is live, 2 of 2; not live: node2/);
    await expect(tooEarly).rejects.toThrow("the request remains on the chain");
    expect(lines.join("\n")).toContain("departing: removal requested on the chain");
    expect((await increment(getUrl(cluster, 2))).value).toBe(1);

    await cluster.restart(1);
    await cluster.leave(2);
    expect(cluster.positions()).toEqual([0, 1]);
    await expectSameMembers(cluster);
    // Nothing was written since, but their logs must still contain the removal.
    await expectMembersAndValue(await restart({ nodeEnvironment }), [0, 1], 1);
  });

  test("an unfinished leave resumes at the next start", async () => {
    const cluster = getCluster();
    const { value } = await increment(getUrl(cluster, 1));
    await cluster.kill(1, "SIGKILL");
    await expect(cluster.leave(0, { timeoutMs: 1_000 })).rejects.toThrow("has not left after 1 s");

    const again = await restart({ nodeEnvironment });

    await expect.poll(() => again.positions(), patience).toEqual([1]);
    expect(again.nodes[0]?.pid()).toBeNull();
    await expectSameMembers(again);
    expect((await increment(getUrl(again, 1))).value).toBe(value + 1);
    await expect(again.leave(1)).rejects.toThrow("node2 is the last remaining member");
  });
});

describe("with one member", () => {
  const { getCluster } = useRestartableCluster({ nodeCount: 1, nodeEnvironment });

  test("a node that exits before joining returns its membership token, and the next node gets a token of its own", async () => {
    const cluster = getCluster();
    const onLine = (line: string) => {
      if (line.includes("started at")) void cluster.kill(1, "SIGKILL");
    };
    await expect(cluster.join({ onProgress: onLine })).rejects.toThrow("node2");
    expect(cluster.positions()).toEqual([0]);

    expect(await cluster.join()).toBe(2);
    const { rpcUrl, deployment } = cluster;
    const reader = membershipReader(createRpcEndpoint(rpcUrl, 0, patienceMs), deployment.contract);
    expect(await reader.tokenCount()).toBe(3n);
    expect(await reader.spareTokens(await reader.owner(), 3)).toEqual([2n]);
  });
});
