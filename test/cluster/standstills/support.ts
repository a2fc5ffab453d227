/** Steps that the tests in this folder share. Each test brings a cluster into a state that once stopped it. */
import { join } from "node:path";
import { afterAll, expect, onTestFinished } from "vitest";
import type { NodeStatus } from "../../../node/src/runtime/nodeApi.ts";
import { newestVersion } from "../../../node/src/stateMachine/clusterVersion.ts";
import { createLayout } from "../../../scripts/clusterAccess/layout.ts";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import {
  type FaultInjectionHandle,
  openFaultInjection,
} from "../../../scripts/local/network/faultInjection.ts";
import { attemptMs, getJson } from "../../support/clients.ts";
import { leaderPosition, useCluster } from "../../support/cluster.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { buildRelease, currentBuild, withBuild } from "../../support/releasedBuilds.ts";

type Environment = Readonly<Record<string, string>>;

/** Like `useCluster`, with proxies for the nodes' links and RPC endpoints. */
export function useFaultyCluster(nodeEnvironment: Environment = {}) {
  let handle: FaultInjectionHandle;
  afterAll(() => handle?.close());
  const cluster = useCluster(async (dataDir) => {
    handle = await openFaultInjection(createLayout(dataDir), () => undefined);
    return { ...handle, nodeEnvironment };
  });
  return { cluster, clearFaults: () => handle.faultInjection.clearFaults() };
}

export type Build = "released" | "current";

/**
 * Starts a cluster for one test with the launcher of 0.3.0, so that it has that release's contract.
 *
 * @param describeNode called at each start of a node
 */
export async function startReleasedCluster(
  describeNode: (position: number) => { readonly build: Build; readonly env?: Environment },
): Promise<Cluster> {
  const folder = temporaryFolder();
  const builds = { released: await buildRelease("90b2704d"), current: currentBuild };
  const cluster = await builds.released.startCluster({
    dataDir: join(folder, "cluster"),
    nodeCount: 3,
    basePort: await findBasePort(3),
    adaptNode(number, command) {
      const { build, env } = describeNode(number - 1);
      return { ...withBuild(command, builds[build]), env: { ...command.env, ...env } };
    },
  });
  onTestFinished(() => cluster.stop());
  return cluster;
}

export function getUrl({ nodes }: Cluster, position: number): string {
  return nodes[position]?.url ?? "";
}

export function fetchStatus(cluster: Cluster, position: number): Promise<NodeStatus> {
  return getJson(`${getUrl(cluster, position)}/status`);
}

/** The body of `/health?verbose`, whether the member is healthy or not. */
export async function fetchHealth(cluster: Cluster, position: number): Promise<string> {
  return (await fetch(`${getUrl(cluster, position)}/health?verbose`)).text();
}

/** The positions of three members: the leader, the follower in the lower slot, and the other follower. */
export async function rankMembers(cluster: Cluster): Promise<readonly [number, number, number]> {
  const leader = await leaderPosition(cluster);
  const [first = 0, second = 0] = cluster.positions().filter((position) => position !== leader);
  const fetchSlot = async (position: number) => (await fetchStatus(cluster, position)).node.slot;
  const isInOrder = Number(await fetchSlot(first)) < Number(await fetchSlot(second));
  return isInOrder ? [leader, first, second] : [leader, second, first];
}

/** Elections without the chain begin with a cluster version, which rises a moment after the start. */
export async function waitForNewestVersion({ nodes }: Cluster): Promise<void> {
  for (const { url } of nodes) {
    await expect
      .poll(async () => (await fetch(`${url}/metrics`)).text())
      .toContain(`dstack_cluster_version ${newestVersion}`);
  }
}

/** One call of etcd's JSON API. @throws Error unless it succeeds */
export async function callEtcd<Result>(url: string, path: string, body: object): Promise<Result> {
  const options = { method: "POST", body: JSON.stringify(body) };
  const signal = AbortSignal.timeout(attemptMs);
  const response = await fetch(`${url}/v3/${path}`, { ...options, signal });
  if (!response.ok) throw new Error(`${url}: ${response.status} ${await response.text()}`);
  return (await response.json()) as Result;
}

/**
 * Repeats a put at each of these members until it succeeds. A member forwards puts before it has rejoined, so call
 * `waitUntilServing` too before another one stops.
 */
export async function expectWrites(cluster: Cluster, positions: readonly number[]): Promise<void> {
  for (const position of positions) {
    const put = () => callEtcd(getUrl(cluster, position), "kv/put", { key: btoa("probe") });
    await expect.poll(put).toHaveProperty("header");
  }
}
