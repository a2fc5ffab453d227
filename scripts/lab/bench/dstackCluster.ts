/**
 * dstack-cluster as a system under test: the cluster of `npm start`, but polling its chain as rarely as a production
 * cluster.
 */
import { z } from "zod";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { nodeName } from "../../clusterAccess/addresses.ts";
import { createLayout } from "../../clusterAccess/layout.ts";
import {
  findBasePort,
  getInitialNodeNumbers,
  getNodePorts,
  host,
} from "../../clusterAccess/ports.ts";
import { readRecord } from "../../clusterAccess/record.ts";
import { get } from "../../clusterAccess/request.ts";
import { printError } from "../../lib/terminal.ts";
import { pollUntil } from "../../lib/wait.ts";
import { createBlockControls } from "../../local/chain/blocks.ts";
import type { Cluster, ClusterNode } from "../../local/clusterType.ts";
import type { AdaptNode, ClusterOptions } from "../../local/context.ts";
import { startCluster } from "../../local/launch.ts";
import { generatedPasswordEnvironment, startProductionApp } from "../productionApp.ts";
import { createClientRequests } from "./gateway.ts";
import { type BenchChain, mineAtInterval } from "./recovery/chain.ts";
import { openPeerNetwork, type PeerNetwork } from "./recovery/network.ts";
import type { GrowableBenchSystem } from "./subject.ts";

const nodeCount = 3;
/**
 * Restores the node's default poll interval. Local clusters poll their chain twice a second, which adds CPU load on an
 * idle node.
 */
const nodeEnvironment = { CHAIN_POLL_MS: "60000" };
const readyTimeoutMs = 60_000;
const requestTimeoutMs = 10_000;
const statusSchema = z.object({ leader: z.object({ endpoint: z.string() }).nullable() });

export type DstackClusterOptions = {
  /** Puts a proxy between the nodes. */
  readonly withProxy: boolean;
  readonly tls: boolean;
  /** Starts the cluster of `start --production`, with sidecars that make the keys private. It implies `tls`. */
  readonly production?: boolean;
  /** false leaves out the sidecars of the production shape. */
  readonly withSidecars?: boolean;
  readonly onProviderCall?: ClusterOptions["onProviderCall"];
  /** Changes how each node is started. */
  readonly adaptNode?: AdaptNode;
  /** Receives progress messages while the cluster starts and while a member is added. */
  readonly report?: (line: string) => void;
};

export async function startDstackCluster(
  dataDir: string,
  {
    withProxy,
    tls,
    production = false,
    withSidecars = production,
    onProviderCall,
    adaptNode = (_, command) => command,
    report = printError,
  }: DstackClusterOptions,
): Promise<GrowableBenchSystem & { readonly cluster: Cluster; readonly basePort: number }> {
  const basePort = await findBasePort(nodeCount);
  const network = withProxy ? await openNetwork(dataDir, basePort) : null;
  const options = {
    dataDir,
    basePort,
    nodeCount,
    tls: tls || production,
    production,
    nodeEnvironment: { ...nodeEnvironment, ...(production && generatedPasswordEnvironment) },
    report,
    ...(onProviderCall && { onProviderCall }),
    adaptNode: network === null ? adaptNode : withProxyEndpoints(network, adaptNode),
  };
  const cluster = await startCluster(options).catch(async (error: unknown) => {
    await network?.close();
    throw error;
  });
  const sidecars = withSidecars ? await startSidecars(cluster, report) : [];
  const members = [...cluster.nodes];
  const urls = members.map(({ url }) => url);
  async function addMember(): Promise<void> {
    const node = await startJoining(cluster);
    members.push(node);
    urls.push(node.url);
  }
  const clients = {
    ...createClientRequests(urls),
    leader: () => findLeader(cluster),
  };
  return {
    name: "dstack-cluster",
    cluster,
    basePort,
    members,
    sidecars,
    addMember,
    chain: createChainControls(cluster),
    ...clients,
    ...createProcessControls(cluster, network),
  };
}

/** If this fails, it stops the cluster. */
async function startSidecars(cluster: Cluster, report: (line: string) => void) {
  report("sidecars   waiting up to a minute, until the members have read the app's roles");
  try {
    return (await startProductionApp(cluster)).sidecars;
  } catch (error) {
    await cluster.stop();
    throw error;
  }
}

/** Resolves once the new node's process runs. The leader admits it later. */
async function startJoining(cluster: Cluster): Promise<ClusterNode> {
  const position = cluster.nodes.length;
  const isRunning = () => (cluster.nodes[position]?.pid() ?? null) !== null;
  await Promise.race([cluster.join(), pollUntil(isRunning, readyTimeoutMs)]);
  const node = cluster.nodes[position];
  if (node !== undefined && isRunning()) return node;
  throw new Error(`the new node has not started after ${readyTimeoutMs} ms`);
}

function openNetwork(dataDir: string, basePort: number): Promise<PeerNetwork> {
  return openPeerNetwork({
    names: getInitialNodeNumbers(nodeCount).map(nodeName),
    listensAt: (position) => getNodePorts(basePort, position + 1).peer,
    // Read from the record file, because the cluster's handle does not exist until it has started.
    processes: () => readRecord(createLayout(dataDir).record)?.processes ?? [],
  });
}

function withProxyEndpoints({ ports }: PeerNetwork, adaptNode: AdaptNode): AdaptNode {
  return (number, command) =>
    adaptNode(number, {
      ...command,
      env: { ...command.env, PEER_ENDPOINT: `${host}:${ports[number - 1]}` },
    });
}

export async function findLeader({ nodes }: Cluster): Promise<number> {
  const runningNode = nodes.find((node) => node.pid() !== null);
  const { text } = await get(`${runningNode?.url}/status`, requestTimeoutMs);
  const { leader } = statusSchema.parse(JSON.parse(text));
  return nodes.findIndex(({ url }) => url === leader?.endpoint);
}

function createChainControls(cluster: Cluster): BenchChain {
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, requestTimeoutMs);
  const blocks = createBlockControls(rpc, async () => cluster.deployment.contract);
  return {
    async impair(condition) {
      if (condition !== "stopped") return mineAtInterval(rpc, condition);
      await cluster.stopChain();
      return cluster.startChain;
    },
    async waitUntilLeaderIsRecorded() {
      const isRecorded = async () =>
        cluster.nodes[await findLeader(cluster)]?.url === (await blocks.leaderUrl());
      if (await pollUntil(isRecorded, readyTimeoutMs)) return;
      throw new Error(`the contract does not name the serving leader after ${readyTimeoutMs} ms`);
    },
  };
}

function createProcessControls(cluster: Cluster, network: PeerNetwork | null) {
  return {
    network,
    signal: cluster.kill,
    restart: cluster.restart,
    ready: (position: number) => cluster.waitUntilServing(readyTimeoutMs, [position]),
    async stop() {
      await cluster.stop();
      await network?.close();
    },
  };
}
