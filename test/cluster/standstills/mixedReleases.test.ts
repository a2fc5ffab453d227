/** Members of 0.3.0 and of this release replace each other's leaders, whichever of them are the majority. */
import { expect, test, vi } from "vitest";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { createBlockControls, handOver } from "../../../scripts/local/chain/blocks.ts";
import type { Cluster } from "../../../scripts/local/clusterType.ts";
import { type Counter, getJson, startLoad } from "../../support/clients.ts";
import { leaderPosition } from "../../support/cluster.ts";
import { patienceMs } from "../../support/patience.ts";
import { type Build, expectWrites, getUrl, startReleasedCluster } from "./support.ts";

test.for<{ readonly majority: Build; readonly minority: Build }>([
  { majority: "released", minority: "current" },
  { majority: "current", minority: "released" },
])(
  "a cluster with a $majority majority survives a killed and a stopped leader of either release",
  async ({ majority, minority }) => {
    const builds = [majority, majority, minority];
    const cluster = await startReleasedCluster((position) => ({
      build: builds[position] ?? majority,
    }));
    const load = startLoad(
      cluster.nodes.map(({ url }) => url),
      1,
    );

    for (const signal of ["SIGKILL", "SIGTERM"] as const) {
      for (const leader of [builds.indexOf(majority), builds.indexOf(minority)]) {
        await appointLeader(cluster, leader);
        await cluster.kill(leader, signal);
        await expectWrites(cluster, cluster.positions().toSpliced(leader, 1));
        await load.slowDuring(cluster.restart(leader));
        await cluster.waitUntilServing(patienceMs);
      }
    }

    const { acknowledged } = await load.stop();
    for (const position of cluster.positions()) {
      const { value } = await getJson<Counter>(`${getUrl(cluster, position)}/counter`);
      expect(value).toBe(acknowledged.length);
    }
  },
);

/** Hands over on the contract, because a member accepts `move-leader` only once in ten minutes. */
async function appointLeader(cluster: Cluster, position: number): Promise<void> {
  const rpc = createRpcEndpoint(cluster.rpcUrl, 0, patienceMs);
  const { contract } = cluster.deployment;
  const successor = getUrl(cluster, position);
  await vi.waitFor(
    async () => {
      const leader = await createBlockControls(rpc, async () => contract).leaderUrl();
      if (leader !== successor) await handOver(rpc, { contract, leader: leader ?? "", successor });
      expect(await leaderPosition(cluster)).toBe(position);
    },
    { timeout: patienceMs, interval: 200 },
  );
  // The other two must both count once this leader is gone.
  await cluster.waitUntilServing(patienceMs);
}
