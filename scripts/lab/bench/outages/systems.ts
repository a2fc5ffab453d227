/** The controls that outages need, for a cluster in the production shape and for etcd. */
import { setTimeout as delay } from "node:timers/promises";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { pollUntil } from "../../../lib/wait.ts";
import type { Cluster } from "../../../local/clusterType.ts";
import { fetchStatus } from "../../../local/members/status.ts";
import { findLeader } from "../dstackCluster.ts";
import type { BenchSystem } from "../subject.ts";

export type OutageSystem = Pick<
  BenchSystem,
  "name" | "members" | "leader" | "signal" | "restart" | "ready"
> & {
  /** The client tries these in turn. */
  readonly clientUrls: readonly string[];
  /** @throws Error on timeout */
  waitUntilSuspended(position: number): Promise<void>;
  /** Absent if the system has no chain. */
  setChainReachable?(isReachable: boolean): Promise<void>;
};

export const blockSeconds = 2;
const timeoutMs = 180_000;

/** Starts a sidecar, which ends with the cluster, and slows the chain down to a block every `blockSeconds`. */
export async function prepareCluster(cluster: Cluster): Promise<OutageSystem> {
  const sidecar = await cluster.startSidecar({ number: 1, app: "lab", roles: [] });
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, timeoutMs);
  await rpc.call("evm_setIntervalMining", [blockSeconds]);
  return {
    name: "dstack-cluster",
    members: cluster.nodes,
    clientUrls: [sidecar.url],
    leader: () => findLeader(cluster),
    signal: cluster.kill,
    restart: cluster.restart,
    ready: (position) => cluster.waitUntilServing(timeoutMs, [position]),
    waitUntilSuspended: (position) => waitUntilSuspended(cluster, position),
    async setChainReachable(isReachable) {
      const behaviour = isReachable ? "healthy" : "503";
      for (const index of cluster.clientRpcUrls.keys())
        await cluster.faults.execute({ kind: "provider", number: index + 1, behaviour });
    },
  };
}

async function waitUntilSuspended({ nodes }: Cluster, position: number): Promise<void> {
  const absent = nodes[position];
  for (const { name, url } of nodes.toSpliced(position, 1)) {
    async function isReported(): Promise<boolean> {
      const suspended = (await fetchStatus(url))?.suspended ?? [];
      return suspended.some(({ endpoint }) => endpoint === absent?.url);
    }
    if (!(await pollUntil(isReported, timeoutMs)))
      throw new Error(`${name} does not report ${absent?.name} as suspended after ${timeoutMs} ms`);
  }
}

/** @param downMs etcd suspends nobody, so its member stays down for as long as ours did */
export function prepareEtcd(etcd: BenchSystem, downMs: number): OutageSystem {
  return {
    ...etcd,
    clientUrls: etcd.urls,
    waitUntilSuspended: () => delay(downMs, undefined, { ref: false }),
  };
}
