/** Members of 0.4.0 are upgraded one after the other while one is down, and an app keeps writing. */
import { registerHooks } from "node:module";
import { join } from "node:path";
import { type TestContext, test } from "vitest";
import type { NodeStatus } from "../../../node/src/runtime/nodeApi.ts";
import { newestVersion } from "../../../node/src/stateMachine/clusterVersion.ts";
import manifest from "../../../package.json" with { type: "json" };
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";
import { get } from "../../../scripts/clusterAccess/request.ts";
import { startWriter } from "../../../scripts/lab/bench/outages/writer.ts";
import { runCli } from "../../support/commandLine.ts";
import { sharedFolder } from "../../support/folders.ts";
import { buildRelease, withBuild } from "../../support/releasedBuilds.ts";
import { hasCommit } from "../../support/releasedSources.ts";

const release = { commit: "0082f1d0", version: "0.4.0", clusterVersion: 6 };

// A cluster keeps its contract, so the launcher has to create that of the release.
const creation = import.meta.resolve(`../releasedCreation.ts?${release.commit}`);
registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier.endsWith("/membershipCreation.ts") ? creation : specifier, context),
});
const { startCluster } = await import("../../../scripts/local/launch.ts");
const { call, openApp, patience } = await import("../privateData/clients.ts");

const folder = sharedFolder();
let building: ReturnType<typeof buildRelease> | undefined;

// Both cases mostly wait: for restarts, and 45 s for the suspension.
test.concurrent.for([
  { nodeCount: 5, needsPermits: false },
  { nodeCount: 3, needsPermits: true },
])(
  "$nodeCount members of 0.4.0 lose nothing in an upgrade while one is down, and suspend members afterwards",
  { timeout: 1_200_000 },
  async ({ nodeCount, needsPermits }, context) => {
    const { expect, onTestFinished } = context;
    context.skip(
      !hasCommit(release.commit),
      "needs the release's commit, which a clone with all history has",
    );
    const { cluster, upgraded } = await startReleased(nodeCount, context);
    const absent = nodeCount - 1;
    const others = cluster.positions().slice(0, absent);
    const fetchStatus = (position: number) =>
      call<NodeStatus>(`${cluster.nodes[position]?.url}/status`);
    const fetchMetrics = async () =>
      (await get(`${cluster.nodes[0]?.url}/metrics`, patience.timeout)).text;
    const releasedVersion = `\ndstack_cluster_version ${release.clusterVersion}\n`;
    await expect.poll(fetchMetrics).toContain(releasedVersion);
    // Members of 0.4.0 have no namespaces.
    const app = await openApp(cluster, cluster.positions());
    onTestFinished(app.close);
    const writer = startWriter([app.url], app.prefix);
    onTestFinished(writer.stop);

    async function expectService(positions: readonly number[]): Promise<void> {
      await cluster.waitUntilServing(patience.timeout, positions);
      expect(await writer.timeNextWrite(patience.timeout)).not.toBeNull();
      expect(await writer.checkAcknowledged()).toBeGreaterThan(0);
    }

    async function upgrade(position: number): Promise<void> {
      expect((await fetchStatus(position)).node.version).toBe(release.version);
      await cluster.kill(position, "SIGTERM");
      upgraded.add(position);
      await cluster.restart(position);
      expect((await fetchStatus(position)).node.version).toBe(manifest.version);
    }

    await expectService(cluster.positions());
    await cluster.kill(absent, "SIGKILL");
    await expectService(others);
    const permit = ["permit-cold-start", `node${absent + 1}`, "--yes"];
    for (const position of others) {
      await upgrade(position);
      if (needsPermits) await runCli([...permit, "--data-dir", cluster.layout.dataDir]);
      await expectService(others);
    }
    expect(await fetchMetrics()).toContain(releasedVersion);
    expect(await fetchStatus(0)).not.toHaveProperty("suspended");

    await cluster.restart(absent);
    await expectService(cluster.positions());
    await upgrade(absent);
    await expectService(cluster.positions());
    await expect
      .poll(fetchMetrics, patience)
      .toContain(`\ndstack_cluster_version ${newestVersion}\n`);

    await cluster.kill(absent, "SIGKILL");
    for (const position of others)
      await expect.poll(() => fetchStatus(position), patience).toHaveProperty("suspended");
    await Promise.all(others.map((position) => cluster.kill(position, "SIGKILL")));
    await Promise.all(others.map(cluster.restart));
    await expectService(others);
  },
);

/** The release's own launcher has no production shape, so today's starts its nodes. */
async function startReleased(nodeCount: number, { expect, onTestFinished }: TestContext) {
  building ??= buildRelease(release.commit);
  const released = await building;
  const upgraded = new Set<number>();
  const cluster = await startCluster({
    dataDir: join(folder, `cluster${nodeCount}`),
    nodeCount,
    basePort: await findBasePort(nodeCount),
    production: true,
    adaptNode: (number, command) =>
      upgraded.has(number - 1) ? command : withBuild(command, released),
  });
  onTestFinished(() => cluster.stop());
  expect((await import(creation)).created).toContain(release.commit);
  return { cluster, upgraded };
}
